package hostlocal

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

//go:embed native/locks.c
var locksC string

// compile builds native/locks.c as dir/locks.
func compile(ctx context.Context, dir string) error {
	gcc := exec.CommandContext(ctx, "gcc", "-std=gnu11", "-O2", "-Wall", "-Werror", "-pthread",
		"-o", filepath.Join(dir, "locks"), "-x", "c", "-")
	gcc.Stdin = strings.NewReader(locksC)
	if out, err := gcc.CombinedOutput(); err != nil {
		return fmt.Errorf("gcc: %w\n%s", err, out)
	}
	return nil
}

// contest has n processes contend for one lock as fast as they can. It returns microseconds of CPU
// time per cycle, cycles and handoffs per second, and the ratio of the most cycles to the fewest.
func (r *run) contest(kind string, n int) ([]float64, error) {
	p, err := openPage(r.dir)
	if err != nil {
		return nil, err
	}
	defer p.close()
	defer p.stop.Store(1)
	workers := make([]*process, n)
	for slot := range workers {
		workers[slot], err = r.spawn(kind, slot)
		if err != nil {
			return nil, err
		}
	}
	proceed(workers...)
	time.Sleep(r.Duration / 10)        // warm-up
	cpuTime := pids(workers).CPUTime() // slow, so it is read outside the counted interval
	began := time.Now()
	handoffs := p.handoffs.Load()
	cycles := make([]float64, n)
	for i := range cycles {
		cycles[i] = float64(p.processes[i].cycles.Load())
	}
	time.Sleep(r.Duration)
	total := 0.0
	for i := range cycles {
		cycles[i] = float64(p.processes[i].cycles.Load()) - cycles[i]
		total += cycles[i]
	}
	elapsed, handoffs := time.Since(began).Seconds(), p.handoffs.Load()-handoffs
	figures := []float64{1e6 * (pids(workers).CPUTime() - cpuTime) / total, total / elapsed,
		float64(handoffs) / elapsed, slices.Max(cycles) / slices.Min(cycles)}
	p.stop.Store(1)
	if err := stop(workers); err != nil {
		return nil, err
	}
	return figures, p.check()
}

// Work is a worker process of a contest.
func Work(ctx context.Context, e *bench.Env) error {
	kind := e.Flags.String("kind", "", "the kind of lock")
	dir := e.Flags.String("dir", "", "the contest's `directory`")
	slot := e.Flags.Int("slot", 0, "this worker's index")
	if err := e.ParseFlags(); err != nil {
		return err
	}
	return work(ctx, *dir, *kind, *slot)
}

// work acquires and releases the lock until the contest ends. native/locks.c has the same loop.
func work(ctx context.Context, dir, kind string, slot int) error {
	p, err := openPage(dir)
	if err != nil {
		return err
	}
	conn, err := adapters[kind](dir)(ctx)
	if err != nil {
		return err
	}
	mutex := conn.Mutex("x")
	if err := mutex.Cycle(ctx); err != nil { // opens the session, if any
		return err
	}
	for run := ready(); run && p.stop.Load() == 0; {
		grant, err := mutex(ctx)
		if err != nil {
			return err
		}
		p.enter(uint64(slot))
		if err := grant.Release(ctx); err != nil {
			return errors.Join(err, conn.Close(ctx))
		}
		p.processes[slot].cycles.Add(1)
	}
	return conn.Close(ctx)
}
