//go:build linux

package suite

import (
	"context"
	"encoding/json"
	"os/exec"
	"slices"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
)

func loss() cluster {
	return cluster{
		clients: traced{flags: []string{"-losses"}, adjust: announceLosses, tallies: lossTallies},
		prepare: func(_ context.Context, t *trial) error {
			t.Rig.AllowStateLoss()
			return nil
		},
		faults:       []string{testbed.AllDisksLost, testbed.AllDisksOld},
		nodeSessions: true,
	}
}

// announceLosses reports each loss of the cluster's state to the clients.
func announceLosses(t *trial, clients *exec.Cmd) error {
	in, err := clients.StdinPipe()
	if err != nil {
		return err
	}
	t.Rig.OnStateLost = func(copied time.Time) {
		var lost history.StateLoss
		if !copied.IsZero() {
			age := time.Since(copied) // first, so that a delay makes the copy seem newer
			lost.Copied = history.HostClock() - int64(age)
		}
		lost.At = history.HostClock()
		_ = json.NewEncoder(in).Encode(lost) // fails only if the clients have exited
	}
	return nil
}

// lossTallies measures how much a trace has tested the loss of the cluster's state.
func lossTallies(trace *history.Trace) []tally {
	return append(featureTallies(trace),
		tallyOf("losses of all disks", trace.Losses, func(l history.StateLoss) bool { return l.Copied == 0 }),
		tallyOf("starts from old disks", trace.Losses, func(l history.StateLoss) bool { return l.Copied > 0 }),
		tallyOf("holds during a loss", trace.Attempts, func(t history.Attempt) bool {
			return slices.ContainsFunc(trace.Losses, func(l history.StateLoss) bool { return t.From < l.At && l.At < t.To })
		}),
		tallyOf("rejected writes of lost holds", trace.Writes, func(u history.Use) bool {
			return !u.Accepted && slices.ContainsFunc(trace.Losses, u.Follows)
		}),
		tallyOf("replays for lost holds", trace.Replays, func(u history.Use) bool {
			return slices.ContainsFunc(trace.Losses, u.Follows)
		}),
		tally{"IDs compared", len(trace.IDs)},
	)
}
