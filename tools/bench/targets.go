package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/internal/harness/bench"
	"github.com/lockd-io/lockd/internal/harness/loadgen"
	"github.com/lockd-io/lockd/internal/testing/installed"
)

// targetsCommit is the build for which the targets in docs/reference/performance.md were set.
const targetsCommit = "c497c91ae4e6a432362396529ce180b97e259f48"

// targets measures every way to reach lockd, alternating with an earlier build and with the peers.
// The tables that use this tree's Go client leave out the earlier build, which would refuse it.
func targets(ctx context.Context, e *bench.Env) error {
	e.BenchFlags(2 * time.Second)
	commit := e.Flags.String("before", targetsCommit, "the earlier `commit`")
	binary := e.Flags.String("before-lockd", "", "`path` of an earlier lockd binary, instead of building -before")
	sessions := e.Flags.Int("sessions", 100_000, "number of idle sessions in the sessions table")
	err := e.Parse("tables, such as redis or etcd")
	if err == nil && *binary == "" {
		*binary, err = buildCommit(ctx, *commit)
	}
	if err != nil {
		return err
	}
	now := &build{Env: e, name: "now", binary: e.Lockd}
	before := &build{Env: e, name: "before", binary: *binary}
	return e.Print(ctx,
		redisTable(e, now, before),
		etcdTable(e, now, before),
		runTable(e, now, before),
		localTable(e, now, before),
		etcdBudgetTable(e, now, before),
		goTable(now, before),
		backgroundTable(e, now, before),
		networkTable(e, now),
		sessionsTable(*sessions, now),
	)
}

// restart gives each build a new cluster. The previous table has stopped the old one.
func restart(ctx context.Context, builds ...*build) error {
	for _, b := range builds {
		b.nodes = nil
		if _, err := b.leader(ctx); err != nil {
			return err
		}
	}
	return nil
}

func etcdTable(e *bench.Env, now, before *build) bench.Table {
	cases := func(ctx context.Context) (all []bench.Case, _ error) {
		if err := restart(ctx, now, before); err != nil {
			return nil, err
		}
		members, err := e.Start(ctx, bench.Etcd(installed.Etcd("etcd")))
		for _, n := range []int{1, 64, 256} {
			plan := loadgen.Plan{Clients: n, Streams: etcdStreams}
			all = append(all, bench.Case{Name: fmt.Sprint(n, " clients"), Contenders: []bench.Contender{
				e.Cycles(now.name, plan, etcdMutex(now.nodes)),
				e.Cycles(before.name, plan, etcdMutex(before.nodes)),
				e.Cycles("etcd", plan, etcdMutex(members)),
			}})
		}
		return all, err
	}
	return bench.Table{Name: "etcd", Title: "etcd port", Columns: cyclesColumn, Cases: cases}
}

func goTable(now, before *build) bench.Table {
	cases := func(ctx context.Context) (all []bench.Case, _ error) {
		for _, n := range []int{1, 64, 1024} {
			t := trial{measure: native(false, "--clients", strconv.Itoa(n))}
			all = append(all, bench.Case{
				Name:       fmt.Sprint(n, " clients"),
				Contenders: []bench.Contender{t.on(now), t.on(before)},
			})
		}
		return all, restart(ctx, now, before)
	}
	return bench.Table{Name: "go", Title: "Go client", Columns: cyclesColumn, Cases: cases}
}
