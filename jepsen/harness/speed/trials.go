package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/lockd-io/lockd/jepsen/harness"
)

// A figure is a row of the table.
type figure struct {
	name   string
	isCost bool // lower is better
}

// A trial measures some figures of a build, in one run.
type trial struct {
	figures []figure
	run     func(ctx context.Context, s *side, duration time.Duration) ([]float64, error)
	isExact bool // one round is enough
}

func (t *trial) names() (all []string) {
	for _, f := range t.figures {
		all = append(all, f.name)
	}
	return all
}

var trials = []trial{
	{[]figure{{"host-local lock: cycles/s", false}, {"host-local lock: median cycle, us", true}}, local, false},
	{[]figure{{"1 client: cycles/s", false}}, cycles("--clients", "1"), false},
	{[]figure{{"64 clients: cycles/s", false}, {"64 clients: CPU time of the nodes per cycle, us", true}}, cyclesAndCPU, false},
	{[]figure{{"1,024 clients: cycles/s", false}}, cycles("--clients", "1024"), false},
	{[]figure{{"16 clients, one name: cycles/s", false}}, cycles("--clients", "16", "--contended"), false},
	{[]figure{{"Redis port, 1 connection: cycles/s", false}}, redisCycles(1), false},
	{[]figure{{"Redis port, 64 connections: cycles/s", false}}, redisCycles(64), false},
	{[]figure{{"Redis port, 1,024 connections: cycles/s", false}}, redisCycles(1024), false},
	{[]figure{{"etcd port, 64 clients: cycles/s", false}}, etcdCycles, false},
	{[]figure{{"new cluster: seconds to the first lock", true}}, newCluster, false},
	{[]figure{{"100,000 locks held: memory of a node, MB", true}}, heldMemory, true},
}

// A result has fields of `lockd bench --json`.
type result struct {
	Cycles float64 `json:"cycles"`
	Rate   float64 `json:"cycles_per_second"`
	Cycle  struct {
		P50 float64 `json:"p50"`
	} `json:"cycle_ms"`
	Errors int    `json:"errors"`
	First  string `json:"first_error"`
}

// bench runs lockd bench.
func bench(ctx context.Context, lockd string, duration time.Duration, flags ...string) (r result, err error) {
	command := exec.CommandContext(ctx, lockd, append([]string{"bench", "--json", "--warmup", "0s", "--duration", duration.String()}, flags...)...)
	var said strings.Builder
	command.Stderr = &said
	out, err := command.Output()
	if err == nil {
		err = json.Unmarshal(out, &r)
	}
	if err == nil && (r.Errors > 0 || r.Cycles == 0) {
		err = fmt.Errorf("%.0f cycles and %d errors: %s", r.Cycles, r.Errors, r.First)
	}
	if err != nil {
		return r, fmt.Errorf("lockd bench %s: %w %s", strings.Join(flags, " "), err, &said)
	}
	return r, nil
}

// local measures the build's own clients. Its directory is in memory, as /run is.
func local(ctx context.Context, s *side, duration time.Duration) ([]float64, error) {
	dir, err := os.MkdirTemp("/dev/shm", "lockd-speed-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	r, err := bench(ctx, s.lockd, duration, "--clients", "1", "--backend", "local://"+dir)
	return []float64{r.Rate, r.Cycle.P50 * 1000}, err
}

func cycles(flags ...string) func(context.Context, *side, time.Duration) ([]float64, error) {
	return func(ctx context.Context, s *side, duration time.Duration) ([]float64, error) {
		r, err := s.bench(ctx, duration, flags...)
		return []float64{r.Rate}, err
	}
}

func cyclesAndCPU(ctx context.Context, s *side, duration time.Duration) ([]float64, error) {
	servers, err := s.cluster(ctx)
	if err != nil {
		return nil, err
	}
	before, err := servers.CPUTime()
	if err != nil {
		return nil, err
	}
	r, err := s.bench(ctx, duration, "--clients", "64")
	if err != nil {
		return nil, err
	}
	after, err := servers.CPUTime()
	return []float64{r.Rate, (after - before).Seconds() * 1e6 / r.Cycles}, err
}

func redisCycles(connections int) func(context.Context, *side, time.Duration) ([]float64, error) {
	return func(ctx context.Context, s *side, duration time.Duration) ([]float64, error) {
		servers, err := s.cluster(ctx)
		if err != nil {
			return nil, err
		}
		leader, err := servers.Leader(ctx)
		if err != nil {
			return nil, err
		}
		rate, err := harness.RedisCycles(ctx, leader, connections, duration)
		return []float64{rate}, err
	}
}
