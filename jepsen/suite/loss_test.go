//go:build root

package suite_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
)

// announceLosses enables the faults that lose the cluster's state, and reports each to the clients,
// which must not have started yet.
func announceLosses(t *testing.T, r *testbed.Rig, clients *exec.Cmd) {
	t.Helper()
	clients.Args = append(clients.Args, "-losses")
	in, err := clients.StdinPipe()
	require.NoError(t, err)
	r.OnStateLost = func(copied time.Time) {
		var lost history.StateLoss
		if !copied.IsZero() {
			age := time.Since(copied) // first, so that a delay makes the copy seem newer
			lost.Copied = history.HostClock() - int64(age)
		}
		lost.At = history.HostClock()
		_ = json.NewEncoder(in).Encode(lost) // fails only if the clients have exited
	}
}

// A tally counts how often a trace has tested something.
type tally struct {
	what  string
	count int
}

func (n tally) String() string { return fmt.Sprintf("%s: %d", n.what, n.count) }

func tallyOf[T any](what string, all []T, counts func(T) bool) tally {
	n := tally{what: what}
	for _, one := range all {
		if counts(one) {
			n.count++
		}
	}
	return n
}

// featureTallies measures how much a trace has tested prefixes, jobs and manual holds.
func featureTallies(trace *history.Trace) []tally {
	return []tally{
		tallyOf("prefix holds", trace.Attempts, func(t history.Attempt) bool { return t.Prefix && t.From > 0 }),
		tallyOf("successful runs of a job", trace.Attempts, func(t history.Attempt) bool { return t.Succeeded }),
		tallyOf("manual holds", trace.Attempts, func(t history.Attempt) bool { return t.Person != "" && t.Token != 0 }),
		tallyOf("listings of manual holds", trace.Listed, func(l history.Listed) bool {
			return slices.ContainsFunc(trace.Attempts, func(t history.Attempt) bool { return t.Person == l.Person })
		}),
	}
}

// lossTallies measures how much a trace has tested the loss of the cluster's state.
func lossTallies(trace *history.Trace) []tally {
	return []tally{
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
		{"IDs compared", len(trace.IDs)},
	}
}
