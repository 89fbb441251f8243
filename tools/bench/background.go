package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/internal/harness/bench"
	"github.com/lockd-io/lockd/internal/harness/loadgen"
	"github.com/lockd-io/lockd/internal/testing/installed"
	"github.com/lockd-io/lockd/internal/testing/launcher"
)

// backgroundTable compares the Go client's background releases with the earlier build, which waits
// for each release, and with etcd's concurrency.Mutex on etcd.
func backgroundTable(e *bench.Env, now, before *build) bench.Table {
	cases := func(ctx context.Context) (all []bench.Case, _ error) {
		if err := restart(ctx, now, before); err != nil {
			return nil, err
		}
		members, err := e.Start(ctx, bench.Etcd(installed.Etcd("etcd")))
		for _, n := range []int{1, 64} {
			with := trial{measure: cyclesAndEntries("--clients", strconv.Itoa(n), "--background-release")}
			without := trial{measure: cyclesAndEntries("--clients", strconv.Itoa(n))}
			all = append(all, bench.Case{Name: fmt.Sprint(n, " clients"), Contenders: []bench.Contender{
				with.on(now), without.on(before),
				e.Cycles("etcd", loadgen.Plan{Clients: n, Streams: etcdStreams}, etcdMutex(members)),
			}})
		}
		return all, err
	}
	columns := []bench.Column{{Name: "cycles/s", Ratio: true}, {Name: "entries/cycle"}}
	return bench.Table{Name: "background", Title: "background release", Columns: columns, Cases: cases}
}

// cyclesAndEntries measures cycles per second and log entries per cycle.
func cyclesAndEntries(flags ...string) measureFunc {
	return func(ctx context.Context, b *build) ([]float64, error) {
		leader, err := b.leader(ctx)
		if err != nil {
			return nil, err
		}
		first, err := appliedEntries(ctx, leader)
		if err != nil {
			return nil, err
		}
		r, failed := runBench(ctx, b.binary, b.Duration, append([]string{"--endpoints", b.nodes.Endpoints()}, flags...)...)
		last, err := appliedEntries(ctx, leader)
		return []float64{r.CyclesPerSecond, (last - first) / float64(r.Cycles)}, errors.Join(failed, err)
	}
}

func appliedEntries(ctx context.Context, node *bench.Server) (float64, error) {
	text, err := launcher.Get(ctx, "http://"+node.Address+"/metrics")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), "\nlockd_entries_total ")
	number, _, _ := strings.Cut(rest, "\n")
	return strconv.ParseFloat(number, 64)
}
