// Command lockd is the adapter for lockd's Go client on each of its backends, and for the HTTP API.
package main

import (
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"github.com/lockd-io/lockd/jepsen/adapters/internal/adapter"
	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/etcd"   // etcd://
	_ "github.com/lockd-io/lockd/lockapi/local"  // local://
	_ "github.com/lockd-io/lockd/lockapi/redis"  // redis://
	_ "github.com/lockd-io/lockd/lockapi/remote" // lockd://
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

func main() {
	variant := func(name, advice string, connect adapter.Connect, settings string) adapter.Variant {
		return adapter.Variant{
			Connect: connect, Service: clientdriver.Service{Name: name, Advice: advice, Settings: settings},
		}
	}
	const script = "lockd/server.sh"
	cluster := open("lockd://", ":7600", "")
	adapter.Serve(map[string]adapter.Variant{
		"default": variant("lockd", "guarantees.md", cluster, "Three nodes. The Go client, which tests `Grant.Valid` "+
			"before each update.").WithScript(3, script, "leader"),
		"recommended": variant("lockd, recommended", "../operate/runbook.md#recover-from-quorum-loss", cluster,
			"The same, but backups are restored with `lockd snapshot restore`.").
			WithScript(3, script, "leader", "backup", "restore"),
		"fleet": variant("lockd, fleet", "../guide/embedding.md#run-a-fleet", connectFleet,
			"Five replicas of `examples/fleet`, which choose three voters and replace silent ones. They keep their "+
				"addresses and disks. The Go clients are separate processes with the fleet's key.").
			WithScript(5, "lockd/fleet.sh "+fleetKey, "leader"),
		"patient": variant("lockd, patient", "guarantees.md", patient(cluster),
			"Like the default, but an acquire waits for 30 s.").WithScript(3, script, "leader"),
		"http": variant("lockd, HTTP", "http.md", connectHTTP, "A lock with `max_hold_ms` and an idempotency key, "+
			"renewed with `extend`.").WithScript(3, script, "leader"),
		"local": variant("lockd, host-local", "../guide/backends.md", open("local://"+os.Getenv("DATA"), "", ""),
			"The Go client on a shared directory, without a server or a TTL."),
		"redis": variant("lockapi on Redis", "../guide/backends.md", open("redis://", ":6379", ""),
			"lockd's Go client, with its locks in one Redis server that saves snapshots only.").
			WithScript(1, "redis/server.sh", "fill", "free"),
		"redlock": variant("lockapi on Redlock", "../guide/backends.md", open("redis://", ":6379", "?mode=redlock"),
			"The same on five such servers.").WithScript(5, "redis/server.sh", "fill", "free"),
		"etcd": variant("lockapi on etcd", "../guide/backends.md", open("etcd://", ":2379", ""),
			"The same on three etcd members.").WithScript(3, "etcd/server.sh", "leader"),
	})
}

const fleetKey = "only-for-the-comparison-0123456789abcdef"

// connectFleet configures the client through its environment, because a URL cannot hold a key.
func connectFleet(ctx context.Context, c adapter.Config) (adapter.Acquire, error) {
	endpoints := strings.Join(c.Addresses("", ":7600"), ",")
	if err := errors.Join(os.Setenv("LOCKD_FLEET_KEY", fleetKey), os.Setenv("LOCKD_ENDPOINTS", endpoints)); err != nil {
		return nil, err
	}
	return open("", "", "")(ctx, adapter.Config{TTL: c.TTL})
}

// patient shows what a caller gets whose deadline outlasts a slow network's round trips. That is a
// different workload, so it has no row in the comparison.
func patient(connect adapter.Connect) adapter.Connect {
	return func(ctx context.Context, c adapter.Config) (adapter.Acquire, error) {
		acquire, err := connect(ctx, c)
		return func(ctx context.Context, name string, _ time.Duration) (*adapter.Grant, error) {
			return acquire(ctx, name, 30*time.Second)
		}, err
	}
}

func open(scheme, port, query string) adapter.Connect {
	return func(ctx context.Context, c adapter.Config) (adapter.Acquire, error) {
		url := scheme + strings.Join(c.Addresses("", port), ",") + query
		client, err := lockapi.Open(ctx, url, lockapi.Options{TTL: c.TTL})
		return func(ctx context.Context, name string, wait time.Duration) (*adapter.Grant, error) {
			ctx, done := context.WithTimeout(ctx, wait)
			defer done()
			grant, err := client.Mutex(name).Acquire(ctx)
			if errors.Is(err, lockapi.ErrNotAcquired) {
				return nil, nil
			} else if err != nil {
				return nil, err
			}
			check := func(context.Context) (bool, error) { return grant.Valid(), nil }
			return &adapter.Grant{Token: uint64(grant.Token), Check: check, Release: grant.Release}, nil
		}, err
	}
}
