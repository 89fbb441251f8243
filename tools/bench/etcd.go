package main

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/internal/harness/bench"
	"github.com/lockd-io/lockd/internal/harness/loadgen"
	"github.com/lockd-io/lockd/internal/testing/etcdclient"
	"github.com/lockd-io/lockd/internal/testing/installed"
	_ "github.com/lockd-io/lockd/lockapi/etcd" // etcd://
)

const (
	etcdStreams = 8    // connections that the clients share, each to all three servers
	idleTTL     = 3600 // seconds; no lease expires during a memory measurement

	keysPerLease = 2500 // lockd allows 4,096
)

var cyclesColumn = []bench.Column{{Name: "cycles/s", Ratio: true}}

func etcdMutex(c bench.Cluster) loadgen.Dial {
	return bench.EtcdMutex(etcdclient.Config(c.Addresses()), time.Minute)
}

// etcd compares three lockd nodes with three etcd members under etcd's unmodified client, and
// lockapi/etcd with that client on etcd servers.
func etcd(ctx context.Context, e *bench.Env) error {
	e.BenchFlags(2 * time.Second)
	binary := e.Flags.String("etcd", installed.Etcd("etcd"), "`path` of the etcd binary; make deps builds one")
	items := e.Flags.Int("items", 20_000, "number of held keys and of idle leases in the memory table")
	if err := e.Parse("tables: speed, memory, library"); err != nil {
		return err
	}
	lockd, etcd := bench.Lockd(e.Lockd, nil), bench.Etcd(*binary)
	// cases has one case per client count, and one in which 16 clients contend.
	cases := func(names [2]string, dials [2]loadgen.Dial, counts ...int) (all []bench.Case) {
		for i, n := range append(counts, 16) {
			plan := loadgen.Plan{Clients: n, Streams: etcdStreams, Contended: i == len(counts)}
			name := fmt.Sprint(n, " clients")
			if plan.Contended {
				name += ", one name"
			}
			all = append(all, bench.Case{Name: name, Contenders: []bench.Contender{
				e.Cycles(names[0], plan, dials[0]), e.Cycles(names[1], plan, dials[1])}})
		}
		return all
	}
	speed := func(ctx context.Context) ([]bench.Case, error) {
		nodes, err := e.Start(ctx, lockd)
		if err != nil {
			return nil, err
		}
		members, err := e.Start(ctx, etcd)
		dials := [2]loadgen.Dial{etcdMutex(nodes), etcdMutex(members)}
		return cases([2]string{"lockd", "etcd"}, dials, 1, 16, 64, 256, 1024), err
	}
	memory := func(context.Context) (all []bench.Case, _ error) {
		for i, name := range []string{"held key", "idle lease"} {
			all = append(all, bench.Case{Name: name, Contenders: []bench.Contender{
				{Name: "lockd", Measure: bytesPerItem(e, lockd, *items, i == 0)},
				{Name: "etcd", Measure: bytesPerItem(e, etcd, *items, i == 0)}}})
		}
		return all, nil
	}
	library := func(ctx context.Context) ([]bench.Case, error) {
		members, err := e.Start(ctx, etcd)
		dials := [2]loadgen.Dial{loadgen.URL("etcd://" + members.Endpoints()), etcdMutex(members)}
		return cases([2]string{"lockapi/etcd", "concurrency.Mutex"}, dials, 1, 64), err
	}
	bytesColumn := []bench.Column{{Name: "bytes", Ratio: true}}
	return e.Print(ctx,
		bench.Table{Name: "speed", Title: "concurrency.Mutex", Columns: cyclesColumn, Cases: speed},
		bench.Table{Name: "memory", Title: "memory per server", Columns: bytesColumn, Cases: memory},
		bench.Table{Name: "library", Title: "etcd servers", Columns: cyclesColumn, Cases: library})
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
