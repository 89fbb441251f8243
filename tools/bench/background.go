package main

import (
	"context"
	"fmt"
	"math"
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
			plan := loadgen.Plan{Clients: n, Streams: etcdStreams, Counter: func() float64 {
				return metric(ctx, members[0], "etcd_server_proposals_applied_total")
			}}
			all = append(all, bench.Case{Name: fmt.Sprint(n, " clients"), Contenders: []bench.Contender{
				with.on(now), without.on(before), e.Cycles("etcd", plan, etcdMutex(members)),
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
		first := metric(ctx, leader, "lockd_entries_total")
		r, err := runBench(ctx, b.binary, b.Duration, append([]string{"--endpoints", b.nodes.Endpoints()}, flags...)...)
		entries := metric(ctx, leader, "lockd_entries_total") - first
		return []float64{r.CyclesPerSecond, entries / float64(r.Cycles)}, err
	}
}

// metric returns a server's Prometheus metric, or NaN if it cannot be read.
func metric(ctx context.Context, s *bench.Server, name string) float64 {
	text, _ := launcher.Get(ctx, "http://"+s.Address+"/metrics") // the parse fails too
	_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
	number, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(number, 64)
	if err != nil {
		return math.NaN()
	}
	return value
}
