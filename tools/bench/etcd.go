package main

import (
	"context"
	"fmt"
	"math"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	_ "github.com/lockd-io/lockd/lockapi/etcd" // etcd://
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit/etcdclient"
	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

const (
	etcdStreams = 8    // connections that the clients share, each to all three servers
	idleTTL     = 3600 // seconds; no lease expires during a memory measurement

	keysPerLease = 2500 // lockd allows 4,096

	streamEach = math.MaxInt // a plan opens at most one stream per client
)

var cyclesColumn = []bench.Column{{Name: "cycles/s", Ratio: true}}

func etcdMutex(c bench.Cluster) loadgen.Dial {
	return bench.EtcdMutex(etcdclient.Config(c.Addresses()), time.Minute)
}

// etcd compares three lockd nodes with three etcd members, and lockapi/etcd with etcd's own client
// on etcd servers.
func etcd(ctx context.Context, e *bench.Env) error {
	binary := e.Flags.String("etcd", installed.Etcd("etcd"), "`path` of the etcd binary; make deps builds one")
	items := e.Flags.Int("items", 20_000, "number of held keys and of idle leases in the memory table")
	if err := e.Parse(2*time.Second, "tables: speed, connections, run, memory, large, library"); err != nil {
		return err
	}
	lockd, etcd := bench.Lockd(e.Lockd, nil), bench.Etcd(*binary)
	speed := func(ctx context.Context) ([]bench.Case, error) {
		nodes, err := e.Start(ctx, lockd)
		if err != nil {
			return nil, err
		}
		members, err := e.Start(ctx, etcd)
		return speedCases(e, []int{1, 16, 64, 256, 1024},
			library{"lockd", goClient(nodes, lockapi.Options{}), 0},
			library{"lockd, background releases", goClient(nodes, lockapi.Options{BackgroundRelease: true}), 0},
			library{"lockd, etcd's client", etcdMutex(nodes), etcdStreams},
			library{"etcd", etcdMutex(members), etcdStreams}), err
	}
	connections := func(ctx context.Context) ([]bench.Case, error) {
		nodes, err := e.Start(ctx, lockd)
		if err != nil {
			return nil, err
		}
		members, err := e.Start(ctx, etcd)
		return speedCases(e, []int{16, 64},
			library{"lockd", goClient(nodes, lockapi.Options{}), streamEach},
			library{"etcd", etcdMutex(members), streamEach},
			library{"lockd, shared connections", goClient(nodes, lockapi.Options{}), 0}), err
	}
	memory := func(context.Context) (all []bench.Case, _ error) {
		for i, name := range []string{"held key", "idle lease"} {
			all = append(all, bench.Case{Name: name, Contenders: []bench.Contender{
				{Name: "lockd", Measure: bytesPerItem(e, lockd, *items, i == 0)},
				{Name: "etcd", Measure: bytesPerItem(e, etcd, *items, i == 0)}}})
		}
		return all, nil
	}
	onEtcd := func(ctx context.Context) ([]bench.Case, error) {
		members, err := e.Start(ctx, etcd)
		return speedCases(e, []int{1, 16, 64},
			library{"lockapi/etcd", loadgen.URL("etcd://" + members.Endpoints()), 1},
			library{"concurrency.Mutex", etcdMutex(members), 1},
			library{"lockapi/etcd, 8 connections", loadgen.URL("etcd://" + members.Endpoints()), etcdStreams},
			library{"concurrency.Mutex, 8 connections", etcdMutex(members), etcdStreams}), err
	}
	bytesColumn := []bench.Column{{Name: "bytes", Ratio: true}}
	return e.Print(ctx,
		bench.Table{Name: "speed", Title: "three servers", Columns: speedColumns, Cases: speed},
		bench.Table{Name: "connections", Title: "a connection each", Columns: speedColumns, Cases: connections},
		runTable(e, etcd),
		bench.Table{Name: "memory", Title: "memory per server", Columns: bytesColumn, Cases: memory},
		largeTable(e, *binary),
		bench.Table{Name: "library", Title: "etcd servers", Columns: speedColumns, Cases: onEtcd})
}

// A library is a lock client, and the servers that it dials.
type library struct {
	name    string
	dial    loadgen.Dial
	streams int // see loadgen.Plan
}

func goClient(nodes bench.Cluster, o lockapi.Options) loadgen.Dial {
	return loadgen.BackendWith(o, func() (backend.Backend, error) {
		return remote.Open(nodes.Addresses(), remote.Options{})
	})
}

var speedColumns = []bench.Column{{Name: "cycles/s", Ratio: true}, {Name: "p50, ms"}, {Name: "p99, ms"}}

// speedCases has one case per number of clients, and one in which 16 clients contend.
func speedCases(e *bench.Env, counts []int, libraries ...library) (all []bench.Case) {
	for i, n := range append(counts, 16) {
		plan := loadgen.Plan{
			Clients: n, Contended: i == len(counts), Prefix: "lock/", Warmup: e.Duration / 4, Duration: e.Duration,
		}
		c := bench.Case{Name: fmt.Sprint(n, " clients")}
		if plan.Contended {
			c.Name += ", one name"
		}
		for _, l := range libraries {
			c.Contenders = append(c.Contenders, l.contender(plan))
		}
		all = append(all, c)
	}
	return all
}

func (l library) contender(plan loadgen.Plan) bench.Contender {
	plan.Streams = l.streams
	return bench.Contender{Name: l.name, Measure: func(ctx context.Context) ([]float64, error) {
		s, err := loadgen.Measure(ctx, plan, l.dial)
		return []float64{s.CyclesPerSecond, s.Cycle.P50, s.Cycle.P99}, err
	}}
}

// bytesPerItem measures how much each server of a new cluster grows per lease or, if keys is set,
// per key. Keys are created as concurrency.Mutex creates them, but share a few leases.
func bytesPerItem(e *bench.Env, s bench.Service, items int, keys bool) func(context.Context) ([]float64, error) {
	return func(ctx context.Context) ([]float64, error) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Minute) // the client waits forever for dead servers
		defer cancel()
		servers, err := e.Start(ctx, s)
		if err != nil {
			return nil, err
		}
		defer servers.Stop()
		client, err := clientv3.New(etcdclient.Config(servers.Addresses()))
		if err != nil {
			return nil, err
		}
		defer client.Close()
		leases := make([]*clientv3.LeaseGrantResponse, 1+items/keysPerLease)
		for i := range leases {
			if leases[i], err = client.Grant(ctx, idleTTL); err != nil {
				return nil, err
			}
		}
		before := servers.Processes().ResidentMemory()
		err = loadgen.Parallel(items, func(i int) error {
			if !keys {
				_, err := client.Grant(ctx, idleTTL)
				return err
			}
			lease := leases[i%len(leases)].ID
			key := fmt.Sprintf("held/%d/%x", i, lease)
			r, err := client.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).
				Then(clientv3.OpPut(key, "", clientv3.WithLease(lease))).Commit()
			if err == nil && !r.Succeeded {
				err = fmt.Errorf("%s already exists", key)
			}
			return err
		})
		return []float64{(servers.Processes().ResidentMemory() - before) / float64(len(servers)*items)}, err
	}
}
