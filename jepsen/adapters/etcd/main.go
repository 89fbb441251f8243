// Command etcd is the adapter for etcd's concurrency.Mutex, on etcd and on lockd.
package main

import (
	"context"
	"errors"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/lockd-io/lockd/jepsen/adapters/internal/adapter"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
	"github.com/lockd-io/lockd/test/kit/etcdclient"
)

func main() {
	variant := func(name, advice, port string, ask bool, settings string) adapter.Variant {
		return adapter.Variant{Connect: connect(port, ask), Service: clientdriver.Service{
			Name: name, Advice: advice, Version: adapter.Library("go.etcd.io/etcd/client/v3"), Settings: settings,
		}}
	}
	const advice = "https://etcd.io/docs/v3.6/learning/why/#notes-on-the-usage-of-lock-and-lease"
	adapter.Serve(map[string]adapter.Variant{
		"default": variant("etcd", advice, ":2379", false, "Three members. `concurrency.Mutex`, used until the "+
			"session is done. The token is the revision.").WithScript(3, "etcd/server.sh", "leader"),
		"recommended": variant("etcd, recommended", advice, ":2379", true, "The holder also tests `IsOwner` in a "+
			"transaction before each update. Backups are restored with `etcdutl snapshot restore --bump-revision "+
			"--mark-compacted`.").WithScript(3, "etcd/server.sh", "leader", "backup", "restore"),
		"lockd": variant("lockd, etcd protocol", "../guide/etcd.md", ":7600", false, "`concurrency.Mutex`, used until the "+
			"session is done.").WithScript(3, "lockd/server.sh", "leader"),
	})
}

// connect returns a client that, if ask is set, asks the cluster whether it still holds the lock.
func connect(port string, ask bool) adapter.Connect {
	return func(_ context.Context, c adapter.Config) (adapter.Acquire, error) {
		client, err := clientv3.New(etcdclient.Config(c.Addresses("", port)))
		var session *concurrency.Session
		return func(ctx context.Context, name string, wait time.Duration) (_ *adapter.Grant, err error) {
			if session == nil || session.Ctx().Err() != nil {
				if session, err = etcdclient.Session(ctx, context.Background(), client, c.TTL); err != nil {
					return nil, err
				}
			}
			mutex := concurrency.NewMutex(session, name)
			waiting, done := context.WithTimeout(ctx, wait)
			defer done()
			if err := mutex.Lock(waiting); errors.Is(err, context.DeadlineExceeded) {
				return nil, nil
			} else if err != nil {
				return nil, err
			}
			check := func(ctx context.Context) (bool, error) {
				if alive := session.Ctx().Err() == nil; !alive || !ask {
					return alive, nil
				}
				ctx, done := context.WithTimeout(ctx, c.TTL/2)
				defer done()
				response, err := client.Txn(ctx).If(mutex.IsOwner()).Commit()
				return err == nil && response.Succeeded, err
			}
			release := func(ctx context.Context) error {
				err := mutex.Unlock(ctx)
				if err != nil { // or the next Lock could find the same key, and return the same revision
					session.Orphan()
				}
				return err
			}
			return &adapter.Grant{Token: uint64(mutex.Header().Revision), Check: check, Release: release}, nil
		}, err
	}
}
