// Command nats is the adapter for a key in a NATS JetStream key-value bucket.
package main

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/lockd-io/lockd/jepsen/adapters/internal/adapter"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

func main() {
	variant := func(name, script, settings string) adapter.Variant {
		return adapter.Variant{Connect: connect, Service: clientdriver.Service{
			Name: name, Version: adapter.Library("github.com/nats-io/nats.go"), Settings: settings,
			Advice: "https://docs.nats.io/nats-concepts/jetstream#syncing-data-to-disk",
		}}.WithScript(3, script, "leader")
	}
	adapter.Serve(map[string]adapter.Variant{
		"default": variant("NATS KV", "nats/server.sh", "A bucket with three replicas and a TTL. `Create` acquires; "+
			"`Update` and `Delete` name the last revision. The token is the first revision."),
		"recommended": variant("NATS KV, recommended", "env SYNC=always nats/server.sh",
			"The same with `sync_interval: always`."),
	})
}

func connect(ctx context.Context, c adapter.Config) (adapter.Acquire, error) {
	conn, err := nats.Connect(strings.Join(c.Hosts, ","))
	if err != nil {
		return nil, err
	}
	var bucket jetstream.KeyValue
	js, err := jetstream.New(conn)
	if err == nil {
		bucket, err = js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "locks", TTL: c.TTL, Replicas: len(c.Hosts)})
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return func(ctx context.Context, name string, _ time.Duration) (*adapter.Grant, error) {
		ctx, done := context.WithTimeout(ctx, c.TTL/2)
		defer done()
		sent := time.Now()
		revision, err := bucket.Create(ctx, name, []byte(c.Name))
		if err != nil {
			return nil, unlessConflict(err)
		}
		token := revision
		grant := adapter.Renewed(sent, c.TTL, func(ctx context.Context) (bool, error) {
			next, err := bucket.Update(ctx, name, []byte(c.Name), revision)
			if err == nil {
				revision = next
			}
			return err == nil, unlessConflict(err)
		}, func(ctx context.Context) error { return bucket.Delete(ctx, name, jetstream.LastRevision(revision)) })
		grant.Token = token
		return grant, nil
	}, nil
}

// unlessConflict returns nil if the key has another revision than the request expected.
func unlessConflict(err error) error {
	if errors.Is(err, jetstream.ErrKeyExists) || errors.Is(err, jetstream.ErrKeyRevisionMismatch) {
		return nil
	}
	return err
}
