package main

import (
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/lockd-io/lockd/internal/harness/bench"
	"github.com/lockd-io/lockd/internal/harness/loadgen"
	"github.com/lockd-io/lockd/internal/testing/installed"
)

// etcdBudgetTable shows which process spends the CPU time of a concurrency.Mutex cycle.
func etcdBudgetTable(e *bench.Env, now, before *build) bench.Table {
	cases := func(ctx context.Context) (all []bench.Case, _ error) {
		if err := restart(ctx, now, before); err != nil {
			return nil, err
		}
		members, err := e.Start(ctx, bench.Etcd(installed.Etcd("etcd")))
		if err != nil {
			return nil, err
		}
		floor, err := e.Start(ctx, etcdFloor())
		for _, n := range []int{1, 64, 256} {
			all = append(all, bench.Case{Name: fmt.Sprint(n, " clients"), Contenders: []bench.Contender{
				etcdBudget(e, now.name, n, now.nodes),
				etcdBudget(e, before.name, n, before.nodes),
				etcdBudget(e, "etcd", n, members),
				etcdBudget(e, "floor", n, floor),
			}})
		}
		return all, err
	}
	columns := []bench.Column{
		{Name: "cycles/s", Ratio: true}, {Name: "client"}, {Name: "busiest server"}, {Name: "other two"},
	}
	return bench.Table{Name: "etcd-budget", Title: "etcd port, us per cycle", Columns: columns, Cases: cases}
}

// etcdBudget measures one row. If the servers have a leader, it is the busiest.
func etcdBudget(e *bench.Env, name string, clients int, servers bench.Cluster) bench.Contender {
	return bench.Contender{Name: name, Measure: func(ctx context.Context) ([]float64, error) {
		groups := []bench.Processes{{os.Getpid()}}
		for _, pid := range servers.Processes() {
			groups = append(groups, bench.Processes{pid})
		}
		plan := loadgen.Plan{Clients: clients, Streams: etcdStreams}
		figures, err := e.Budget(ctx, plan, etcdMutex(servers), func() []bench.Processes { return groups })
		if err != nil {
			return nil, err
		}
		used := slices.Sorted(slices.Values(figures[2:]))
		return append(figures[:2], used[2], used[0]+used[1]), nil
	}}
}
