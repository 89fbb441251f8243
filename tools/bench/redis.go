package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// redis compares lockd's Redis port with redis-server, and lockapi/redis with other lock libraries.
func redis(ctx context.Context, e *bench.Env) error {
	if err := e.Parse(2*time.Second, "tables: port, library"); err != nil {
		return err
	}
	return e.Print(ctx, redisPortTable(e), redisLibraryTable(e))
}

// redisPortTable compares three nodes with one redis-server that fsyncs every write. It has the
// throughput, and each process's CPU time per cycle.
func redisPortTable(e *bench.Env) bench.Table {
	cases := func(ctx context.Context) (all []bench.Case, _ error) {
		nodes, err := e.Start(ctx, bench.Lockd(e.Lockd, nil))
		if err != nil {
			return nil, err
		}
		server, err := e.Start(ctx, bench.DurableRedis())
		for _, n := range []int{1, 64, 1024} {
			all = append(all, bench.Case{Name: fmt.Sprint(n, " connections"), Contenders: []bench.Contender{
				redisBudget(e, "lockd", nodes, n),
				redisBudget(e, "redis-server", server, n),
			}})
		}
		return all, err
	}
	columns := append(slices.Clone(cyclesColumn),
		bench.Column{Name: "us: server"},
		bench.Column{Name: "followers"},
		bench.Column{Name: "scripts"},
		bench.Column{Name: "client"})
	return bench.Table{Name: "port", Title: "Redis port", Columns: columns, Cases: cases}
}

// redisBudget connects to the only server, or to the leader.
func redisBudget(e *bench.Env, name string, servers bench.Cluster, connections int) bench.Contender {
	return bench.Contender{Name: name, Measure: func(ctx context.Context) (_ []float64, err error) {
		server := servers[0]
		if len(servers) > 1 {
			if server, err = servers.Leader(ctx); err != nil {
				return nil, err
			}
		}
		own := bench.Cluster{server}.Processes()
		followers := slices.DeleteFunc(servers.Processes(), func(pid int) bool { return pid == own[0] })
		plan := loadgen.Plan{Clients: connections, Streams: connections}
		return e.Budget(ctx, plan, bench.RedisSetNX(server.Address), func() []bench.Processes {
			return []bench.Processes{own, followers, own.Children(), {os.Getpid()}}
		})
	}}
}
