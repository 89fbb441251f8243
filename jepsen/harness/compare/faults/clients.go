package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/lockd-io/lockd/jepsen/harness"
	"github.com/lockd-io/lockd/jepsen/harness/load"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/etcd"  // etcd://
	_ "github.com/lockd-io/lockd/lockapi/redis" // redis://
)

// holdsMax exceeds the number of holds per client. Client 3 numbers its holds from 3,000,000.
const holdsMax = 1_000_000

// runClients is a client process. With -resource, one client updates that resource under the lock.
// Otherwise several clients only lock, and the process prints their history.
func runClients(ctx context.Context, e *harness.Env) (err error) {
	kind := e.Flags.String("store", "lockd",
		"lockd, redis, redlock or etcd; with -resource, also lockapi-redis or lockapi-etcd")
	addresses := e.Flags.String("addresses", "", "comma-separated server addresses")
	resource := e.Flags.String("resource", "", "Unix `socket` of the resource to update")
	number := e.Flags.Int("number", 1, "client number, with -resource")
	native := e.Flags.Bool("native", false, "the servers are lockd nodes: add as many native clients on the same names")
	var leases workload.Leases
	e.Flags.IntVar(&leases.Clients, "clients", 1, "number of clients, without -resource")
	e.Flags.DurationVar(&leases.Time, "time", time.Hour, "how long the clients run")
	e.Flags.DurationVar(&leases.TTL, "ttl", ttl, "TTL of each lock")
	e.Flags.Uint64Var(&leases.Seed, "seed", 1, "random seed")
	if err := e.ParseFlags(); err != nil {
		return err
	}
	logging.Disable() // go-redis would log for as long as a server is down
	servers := strings.Split(*addresses, ",")
	if *resource != "" {
		mutex, err := resourceMutex(ctx, *kind, servers, leases.TTL)
		if err != nil {
			return err
		}
		a := application{mutex: mutex, ttl: leases.TTL, hold: *number * holdsMax,
			rng: rand.New(rand.NewPCG(leases.Seed, uint64(*number)))}
		if a.resource, err = workload.DialResource(*resource); err != nil {
			return err
		}
		return a.run(ctx)
	}
	if *kind == "etcd" {
		leases.Wait, leases.Names = leases.TTL/10, []string{"a", "b", "c", "d"}
		leases.Lock, err = etcdLocker(servers, leases.Wait)
	} else {
		leases.Lock, err = redisLocker(*kind, servers)
	}
	if err != nil {
		return err
	}
	if *native {
		h, err := runWithNative(ctx, &leases, servers)
		return errors.Join(err, history.Save(e.Out, h))
	}
	record := history.NewRecorder()
	leases.Run(ctx, record)
	return history.Save(e.Out, record.History())
}

// resourceMutex returns the lock that guards the resource. Its session, if any, is never closed.
func resourceMutex(ctx context.Context, kind string, servers []string, ttl time.Duration) (load.Mutex, error) {
	const name = "resource"
	if kind == "etcd" {
		conn, err := harness.EtcdMutex(etcdConfig(servers), ttl)(ctx)
		if err != nil {
			return nil, err
		}
		return conn.Mutex(name), nil
	}
	if scheme, found := strings.CutPrefix(kind, "lockapi-"); found {
		url := scheme + "://" + strings.Join(servers, ",")
		if scheme == "redis" && len(servers) > 1 {
			url += "?mode=redlock"
		}
		client, err := lockapi.Open(ctx, url, lockapi.Options{TTL: ttl})
		if err != nil {
			return nil, err
		}
		mutex := client.Mutex(name)
		return func(ctx context.Context) (load.Grant, error) { return load.FromLockapi(mutex.TryAcquire(ctx)) }, nil
	}
	lock, err := redisLocker(kind, servers)
	return func(ctx context.Context) (load.Grant, error) {
		deadline := time.Now().Add(ttl * 9 / 10)
		lease, err := lock(ctx, name, ttl)
		return load.Grant{Token: lease.Token, Lease: timedLease{lease.Unlock, deadline}}, err
	}, err
}

// A timedLease is valid until its deadline, by the client's own clock.
type timedLease struct {
	load.ReleaseFunc
	deadline time.Time
}

func (l timedLease) Valid() bool { return time.Now().Before(l.deadline) }

// An application increments a number in the resource while it holds the lock.
type application struct {
	mutex    load.Mutex
	ttl      time.Duration
	resource workload.AnyResource
	hold     int // number of the current or latest hold
	rng      *rand.Rand
}

func (a *application) run(ctx context.Context) (err error) {
	for ctx.Err() == nil && err == nil {
		call, done := context.WithTimeout(ctx, a.ttl)
		if grant, notAcquired := a.mutex(call); notAcquired == nil {
			a.hold++
			err = a.update(grant)
			_ = grant.Release(call) // if the release is lost, the lock expires
		}
		done()
		time.Sleep(time.Duration(5+a.rng.IntN(20)) * time.Millisecond)
	}
	return err
}

// update increments the number repeatedly for up to three quarters of the TTL. It checks that the
// lock is valid before each increment.
func (a *application) update(grant load.Grant) error {
	end := time.Now().Add(time.Duration(a.rng.Int64N(int64(a.ttl * 3 / 4))))
	for time.Now().Before(end) && grant.Valid() {
		seen, err := a.resource.Read(workload.ReadRequest{Client: a.hold, Token: grant.Token})
		if err != nil {
			return fmt.Errorf("read: %w", err)
		}
		time.Sleep(workload.RemoteWork)
		write := workload.WriteRequest{
			Client: a.hold, Token: grant.Token, Fenced: seen.Fenced + 1, Unfenced: seen.Unfenced + 1,
		}
		if err := a.resource.Write(write); err != nil {
			return fmt.Errorf("write: %w", err)
		}
	}
	return nil
}
