// Command compare runs every adapter under every fault, and writes docs/reference/comparison.md
// and results.md:
//
//	.ci/deps others
//	go run -C jepsen/adapters ./compare -only=nats
//
// It runs in jepsen/adapters, and needs root.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"syscall"

	"github.com/lockd-io/lockd/jepsen/internal/blackbox"
	"github.com/lockd-io/lockd/test/kit/netns"
)

const resultsFile = "compare/results.jsonl"

// A comparison is one execution of this program.
type comparison struct {
	bin      string
	only     *regexp.Regexp
	seed     uint64
	resume   bool
	build    bool
	parallel int
	idleMin  float64
	results  results
}

func main() {
	c := comparison{only: regexp.MustCompile("")}
	flag.StringVar(&c.bin, "bin", "", "absolute path of the `directory` for builds (default: in the user's cache)")
	flag.TextVar(c.only, "only", c.only, "`regexp` of the cells to run, named ID/FAULT; the page keeps the others")
	flag.Uint64Var(&c.seed, "seed", 1+rand.Uint64N(1e6), "seed of each cell's first run")
	flag.BoolVar(&c.resume, "resume", false, "keep all results, and run only what is missing")
	flag.IntVar(&c.parallel, "parallel", 32, "most trials at a time; fewer start while the CPUs are busy")
	flag.Float64Var(&c.idleMin, "idle", idleMin, "`share` of CPU time that must be idle for another trial to start")
	flag.BoolVar(&c.build, "build", true, "build all programs first; if false, use those in -bin")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := c.run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

func (c *comparison) run(ctx context.Context) (err error) {
	if c.results, err = load(resultsFile); err != nil {
		return fmt.Errorf("%s: %w", resultsFile, err)
	}
	if err := netns.Supported(); err != nil {
		return err
	}
	if c.bin == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return fmt.Errorf("%w: set -bin", err)
		}
		c.bin = filepath.Join(cache, "lockd-clients", "adapters")
	}
	if c.build {
		if err := build(ctx, c.bin, true); err != nil {
			return err
		}
	}
	cells, err := c.plan(ctx)
	if err != nil {
		return err
	}
	if len(cells) > 0 {
		c.results.put(record{Versions: serverVersions(ctx, c.bin, c.results.get("", "").Versions)})
	}
	err = c.runCells(ctx, cells)
	return errors.Join(err, writePages(c.results))
}

// A cell is a trial to repeat, with its runs so far.
type cell struct {
	record
	trial    blackbox.Trial
	discards int // runs during which the host was overloaded
}

// plan returns the cells to run, shuffled so that the expensive services do not all start together.
func (c *comparison) plan(ctx context.Context) (cells []cell, err error) {
	matched := false
	for _, a := range adapters(c.bin) {
		t := blackbox.Trial{Program: a.program(c.bin), TTL: ttl, Seed: c.seed}
		for _, t.Fault = range blackbox.Faults() {
			if !c.only.MatchString(a.id + "/" + t.Fault.Name) {
				continue
			}
			matched = true
			if t.Service.Name == "" {
				service, err := blackbox.Describe(ctx, t.Program)
				if err != nil {
					return nil, fmt.Errorf("%s (.ci/deps others installs what it needs): %w", a.id, err)
				}
				t.Service = *service
			}
			next := cell{record: record{ID: a.id, Fault: t.Fault.Name}, trial: t}
			if c.resume {
				next.record = c.results.get(a.id, t.Fault.Name)
			}
			if t.Fault.Inapplicable(t.Service) == "" && !next.isSettled() {
				cells = append(cells, next)
				c.results.put(record{ID: a.id, Service: &t.Service})
			}
		}
	}
	if !matched {
		return nil, fmt.Errorf("-only %s matches no ID/FAULT; %s lists them", c.only, "compare/results.md")
	}
	rand.Shuffle(len(cells), func(i, j int) { cells[i], cells[j] = cells[j], cells[i] })
	return cells, nil
}
