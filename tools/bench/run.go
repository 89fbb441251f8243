package main

import (
	"context"
	"fmt"
	"os/exec"
	"time"

	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// executionsMin keeps a median meaningful when -time is short or the host is slow.
const executionsMin = 5

// runTable compares lockd run on lockd with etcdctl lock on etcd.
func runTable(e *bench.Env, etcd bench.Service) bench.Table {
	cases := func(ctx context.Context) ([]bench.Case, error) {
		members, err := e.Start(ctx, etcd)
		etcdctl := bench.Contender{Name: "etcdctl lock", Measure: func(ctx context.Context) ([]float64, error) {
			return timeCommand(ctx, e.Duration,
				installed.Etcd("etcdctl"), "lock", "--endpoints", members.Endpoints(), "x", "--", "true")
		}}
		t := trial{measure: lockdRun}
		run := t.on(&build{Env: e, name: "lockd run", binary: e.Lockd})
		return []bench.Case{{Name: "true", Contenders: []bench.Contender{run, etcdctl}}}, err
	}
	columns := []bench.Column{{Name: "ms", Ratio: true}, {Name: "CPU ms", Ratio: true}}
	return bench.Table{Name: "run", Title: "one command", Columns: columns, Cases: cases}
}

// lockdRun times lockd run with a command that does nothing.
func lockdRun(ctx context.Context, b *build) ([]float64, error) {
	if _, err := b.leader(ctx); err != nil {
		return nil, err
	}
	return timeCommand(ctx, b.Duration, b.binary, "run", "--endpoints", b.nodes.Endpoints(), "x", "--", "true")
}

// timeCommand executes a program repeatedly. It returns the median milliseconds until it exits, and
// the median CPU milliseconds that it and its children use.
func timeCommand(ctx context.Context, duration time.Duration, program string, args ...string) ([]float64, error) {
	var elapsed, used []float64
	for end := time.Now().Add(duration); len(elapsed) < executionsMin || time.Now().Before(end); {
		command := exec.CommandContext(ctx, program, args...)
		began := time.Now()
		if out, err := command.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("%s: %w: %s", command, err, out)
		}
		elapsed = append(elapsed, 1000*time.Since(began).Seconds())
		// Linux divides the time by ticks, but the sum is exact.
		used = append(used, 1000*(command.ProcessState.UserTime()+command.ProcessState.SystemTime()).Seconds())
	}
	return []float64{bench.Median(elapsed), bench.Median(used)}, nil
}
