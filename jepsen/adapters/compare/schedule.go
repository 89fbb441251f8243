package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/internal/blackbox"
)

const (
	// A trial mostly waits, so many can share a few CPUs. But a service that lacks CPU time suffers
	// a fault of its own, so another trial starts only if this share of the time was idle.
	idleMin      = 0.2
	idleInterval = 400 * time.Millisecond
)

// runCells repeats each cell until it is settled, and saves the results after every run. A cell
// whose trial fails or is undecided stays unsettled, and does not stop the others.
func (c *comparison) runCells(ctx context.Context, queue []cell) (err error) {
	type outcome struct {
		cell
		err error
	}
	outcomes := make(chan outcome)
	ticker := time.NewTicker(idleInterval)
	defer ticker.Stop()
	var cpu cpuMeter
	total := len(queue)
	for running, done := 0, 0; running > 0 || len(queue) > 0 && ctx.Err() == nil; {
		select {
		case <-ticker.C:
			idle := cpu.idle() >= c.idleMin || running == 0
			if idle && running < c.parallel && len(queue) > 0 && ctx.Err() == nil {
				next := queue[0]
				queue, running = queue[1:], running+1
				go func() { failed := next.runOnce(ctx); outcomes <- outcome{next, failed} }()
			}
		case o := <-outcomes:
			running--
			if errors.Is(o.err, errOverloaded) && o.discards < discardsMax {
				fmt.Fprintf(os.Stderr, "%s/%s discarded: %v\n", o.ID, o.Fault, o.err)
				o.discards++
				queue = append(queue, o.cell)
				continue
			}
			if o.err != nil {
				if ctx.Err() == nil {
					fmt.Fprintf(os.Stderr, "%s/%s failed: %v\n", o.ID, o.Fault, o.err)
					err = errors.Join(err, fmt.Errorf("%s/%s failed; -resume repeats it", o.ID, o.Fault))
				}
				continue
			}
			c.results.put(o.record)
			err = errors.Join(err, c.results.save(resultsFile))
			if !o.isSettled() {
				queue = append(queue, o.cell)
			} else {
				done++
			}
			last := o.Runs[len(o.Runs)-1]
			fmt.Fprintf(os.Stderr, "[%d of %d] %s/%s, run %d: %s\n", done, total, o.ID, o.Fault, len(o.Runs),
				strings.TrimSuffix(string(last.Verdict)+": "+last.Reason, ": "))
		}
	}
	return errors.Join(err, ctx.Err())
}

// runOnce adds a run with the next seed. It discards an overloaded run, whatever its verdict.
func (c *cell) runOnce(ctx context.Context) error {
	if len(c.Runs) > 0 {
		c.trial.Seed = c.Runs[len(c.Runs)-1].Seed + 1
	}
	var result blackbox.Result
	lag, err := lagDuring(func() (err error) {
		result, err = c.trial.Run(ctx)
		return err
	})
	if err == nil && lag > lagMax {
		return fmt.Errorf("%s, but with a lag of %v: %w", result.Verdict, lag.Round(time.Millisecond), errOverloaded)
	}
	if err != nil {
		return err
	}
	if result.Verdict == verdict.Undecided {
		return fmt.Errorf("%s: %s", result.Verdict, result.Reason)
	}
	c.Runs = append(c.Runs, result)
	c.Date = time.Now().Format(time.DateOnly)
	return nil
}

// A cpuMeter has the clock ticks of /proc/stat at its last reading.
type cpuMeter struct{ idleTicks, allTicks float64 }

// idle returns the share of the time since the last call in which the CPUs were idle.
func (m *cpuMeter) idle() float64 {
	text, _ := os.ReadFile("/proc/stat") // without it, trials run one at a time
	line, _, _ := strings.Cut(string(text), "\n")
	before := *m
	*m = cpuMeter{}
	for i, field := range strings.Fields(line) {
		ticks, _ := strconv.ParseFloat(field, 64) // 0 for the label
		m.allTicks += ticks
		if i == 4 || i == 5 { // idle, and waiting for a disk
			m.idleTicks += ticks
		}
	}
	return (m.idleTicks - before.idleTicks) / max(1, m.allTicks-before.allTicks)
}
