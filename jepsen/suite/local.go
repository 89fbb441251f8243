//go:build linux

package suite

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/localbed"
	"github.com/lockd-io/lockd/jepsen/internal/report"
	"github.com/lockd-io/lockd/test/kit/overlay"
)

const hostLocal = "jepsen/internal/clients/hostlocal"

// A local is the bed of processes that share a lock directory, without a server.
type local struct {
	kind string // of the locks: see workload.Names
}

// faults returns the names of the faults to inject.
func (local) faults(o *Options) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(localbed.Faults())), func(name string) bool {
		return o.Only != nil && !o.Only.MatchString(name) || name == localbed.FullDisk && needRoot.probe() != nil
	})
}

func (l local) check(o *Options) error {
	if len(l.faults(o)) > 0 {
		return nil
	}
	return fmt.Errorf("%w: %q matches none of %s", ErrNoFault, o.Only, strings.Join(l.faults(new(Options)), ", "))
}

func (l local) run(ctx context.Context, r *Run) (_ *jepsen.Result, err error) {
	t := &localbed.Trial{Workload: l.kind, Faults: l.faults(&r.Options), Histories: r.Scratch, Seed: r.Seed}
	if t.Program, err = buildHostLocal(ctx, r); err != nil {
		return nil, err
	}
	if t.Locks, err = lockDirectory(r); err != nil {
		return nil, err
	}
	reportNoNodes(r)
	if r.Only != nil {
		r.NotTried(fmt.Sprintf("the faults that --only %q does not select", r.Only))
	}
	r.Logf("the workload %s runs for %v, under %s (seed %d)", r.name, r.Time, strings.Join(t.Faults, ", "), r.Seed)
	if err := t.Run(ctx, r.Time); err != nil {
		return nil, err
	}
	r.Logf("the faults have ended; checking %s", report.Plural(len(t.History), "operation", "operations"))
	if err := t.History.Validate(); err != nil { // the recorder is correct, so the backend is not
		r.Violation("invalid history: %v", err)
	}
	result := jepsen.Check(t.History, r.searchLimit())
	result.Began = t.Began
	result.Checked = append(result.Checked,
		"a process keeps its locks exactly until it ends", "no process crashes, and no call hangs")
	for _, text := range t.Violations {
		r.Violation("%s", text)
	}
	if left, err := t.Leftovers(); err != nil {
		r.Doubt("%v", err)
	} else {
		found, _ := checker.LeftBehind(t.History, left)
		reportLeftBehind(result, found)
	}
	reportLocal(r, t, result)
	return result, nil
}

func buildHostLocal(ctx context.Context, r *Run) (program string, err error) {
	description, err := overlay.Write(r.Source("."), r.Scratch, localbed.SmallLogs()...)
	if err != nil {
		return "", fmt.Errorf("shrink the logs of lockapi/local: %w", err)
	}
	return r.Build(ctx, hostLocal, "-overlay", description)
}

// lockDirectory returns an empty directory, which as root is on a small disk of its own.
func lockDirectory(r *Run) (string, error) {
	at, err := os.MkdirTemp(r.Scratch, "locks-")
	if err != nil {
		return "", err
	}
	if why := needRoot.probe(); why != nil {
		r.NotTried(fmt.Sprintf("the fault %s, because %v", localbed.FullDisk, why))
		return at, nil
	}
	row := slices.IndexFunc(Workloads(), func(w Workload) bool { return w.Name == r.name })
	system := []string{"ext4", "tmpfs"}[(uint64(row)+r.Seed)%2] // so that a run of all rows has both
	dir, unmount, err := localbed.MountDisk(at, system == "ext4")
	if err != nil {
		return "", err
	}
	r.Defer(unmount)
	r.Fact("the lock directory is on a small disk with %s", system)
	return dir, nil
}

// reportNoNodes reports the options that only a cluster has.
func reportNoNodes(r *Run) {
	r.NotTried("--nodes and --log-store, because a lock directory has no server")
}

// reportLocal reports how much a trial has tested, and doubts one that has tested too little.
func reportLocal(r *Run, t *localbed.Trial, result *jepsen.Result) {
	kills, pauses, fullDisks := t.Counts()
	for _, f := range []struct {
		what       string
		got, least int // in a full run
	}{
		{"operations", result.Operations, 0},
		{"operations checked for linearizability", result.Searched, 10_000},
		{"grants", result.Outcomes["acquire ok"], 0},
		{"processes killed", kills, 20},
		{"processes paused", pauses, 20},
		{"full disks", fullDisks, 4},
	} {
		r.Figure(f.what, f.got)
		if r.Full && f.got < f.least {
			r.Doubt("this run tested too little: %d %s, want at least %d", f.got, f.what, f.least)
		}
	}
	if len(t.Injected) == 0 {
		r.Doubt("the run ended before its first fault")
	}
	if waits := t.WaitsForDead(); len(waits) > 0 {
		r.Fact("%s passed from killed processes to waiters (median %v, maximum %v)",
			report.Plural(len(waits), "lock", "locks"),
			waits[len(waits)/2].Round(time.Millisecond), slices.Max(waits).Round(time.Millisecond))
	}
	r.draw(func(page *report.Page, _ time.Time) {
		page.Service = "a lock directory"
		page.Clients = localbed.Clients
		page.Faults = t.Injected
		page.Glossary = localbed.Faults()
	})
}
