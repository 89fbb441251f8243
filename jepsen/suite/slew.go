//go:build linux

package suite

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit/slew"
)

// slewDaemon has time daemons that slew all clocks: the nodes' in both directions, and the clients'
// in the dangerous one.
func slewDaemon() cluster {
	return cluster{
		clients: traced{
			flags: []string{"-partition-go"}, clock: slew.Slow, adjust: slowScripts, tallies: expiryTallies,
		},
		prepare: slewNodes(slew.Fast, slew.Slow), faults: commonFaults, nodeSessions: true,
	}
}

// slewOscillator has nodes whose raw clocks are fast too, and so machine time. That uses up nearly
// all of the safety margin, so only the clients that have it take part, with correct clocks.
func slewOscillator() cluster {
	return cluster{
		clients: traced{
			only:  "^lockapi|^lockd run|Python|JavaScript|operator",
			flags: []string{"-partition-go"}, tallies: expiryTallies,
		},
		prepare: slewNodes(slew.FastOscillator), faults: commonFaults,
	}
}

// slewNodes gives the nodes these clocks in turn.
func slewNodes(clocks ...slew.Clock) func(context.Context, *trial) error {
	return func(ctx context.Context, t *trial) error {
		for i, clock := range clocks {
			program, err := t.buildWithClock(ctx, clock, "cmd/lockd")
			if err != nil {
				return err
			}
			for ; i < len(t.Rig.Nodes); i += len(clocks) {
				t.Rig.Nodes[i].Program = program
			}
		}
		return nil
	}
}

// buildWithClock is Build for a program with a wrong clock, unless that is "".
func (r *Run) buildWithClock(ctx context.Context, clock slew.Clock, pkg string) (program string, err error) {
	if clock == "" {
		return r.Build(ctx, pkg)
	}
	dir, err := os.MkdirTemp(r.Scratch, "overlay-")
	if err != nil {
		return "", err
	}
	flags, err := clock.Flags(r.Source("."), dir)
	if err != nil {
		return "", err
	}
	return r.Build(ctx, pkg, flags...)
}

// slowScripts slows the clocks of the Python and JavaScript processes that the clients start.
func slowScripts(t *trial, clients *exec.Cmd) error {
	dir := t.Source("jepsen/suite/testdata/slow")
	clients.Env = append(clients.Environ(), "PYTHONPATH="+dir,
		fmt.Sprintf("NODE_OPTIONS=--require %q", filepath.Join(dir, "preload.cjs")))
	return nil
}

// expiryTallies counts the holds that each library has given up in a partition. Without them, the
// clocks would not matter.
func expiryTallies(trace *history.Trace) (all []tally) {
	for _, by := range []string{"lockapi, partitioned", "Python", "JavaScript"} {
		all = append(all, tallyOf("holds lost in a partition by "+by, trace.Events, func(e history.Event) bool {
			return e.Kind == history.Partitioned && strings.HasPrefix(e.By, by) &&
				slices.ContainsFunc(trace.Attempts, func(t history.Attempt) bool {
					return t.By == e.By && t.Lost && e.From < t.To && t.To < e.To
				})
		}))
	}
	return all
}
