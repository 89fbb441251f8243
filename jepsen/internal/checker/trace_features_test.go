package checker

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

// holdOf returns an attempt with a TTL of 30 that was granted immediately.
func holdOf(name string, token uint64, from, to int64) history.Attempt {
	t := waitFor(name, from-1, to+1)
	t.Token, t.From, t.To = token, from, to
	return t
}

// waitFor returns an attempt that was never granted.
func waitFor(name string, from, to int64) history.Attempt {
	return history.Attempt{Hold: history.Hold{Name: name}, TTL: 30, Requested: from, Left: to}
}

// expectFinding checks a trace with these attempts, and a timeout of 100. want is part of a
// finding, or "" if there must be none.
func expectFinding(t *testing.T, want string, s history.Trace, attempts ...history.Attempt) {
	t.Helper()
	s.Attempts = attempts
	found := CrossProtocol(&s, 100*time.Nanosecond)
	matches := slices.ContainsFunc(found, func(f Finding) bool { return strings.Contains(f.What, want) })
	if matches != (want != "") {
		t.Errorf("%v, want %q", found, want)
	}
}

func TestRunsOfAJob(t *testing.T) {
	run := func(succeeded bool, t history.Attempt) history.Attempt {
		t.Job, t.Slot, t.Succeeded = "j", t.From/80, succeeded
		return t
	}
	var s history.Trace
	success, failure := run(true, holdOf("a", 1, 11, 20)), run(false, holdOf("a", 1, 11, 20))
	early := run(false, holdOf("b", 2, 79, 90))
	expectFinding(t, `two clients hold "job j"`, s, failure, run(false, holdOf("b", 2, 15, 30)))
	expectFinding(t, "runs again", s, success, early)
	expectFinding(t, "", s, success, run(false, holdOf("b", 2, 80, 90)))
	expectFinding(t, "", s, failure, early)
	expectFinding(t, "", history.Trace{Losses: []history.StateLoss{{At: 30}}}, success, early)
	expectFinding(t, "runs again", history.Trace{Losses: []history.StateLoss{{At: 5}}}, success, early)
}

func TestOrphanedManualHold(t *testing.T) {
	for _, manual := range []history.Attempt{waitFor("a", 10, 21), holdOf("a", 1, 11, 20)} {
		s := history.Trace{Listed: []history.Listed{{Person: "anna", From: 40, To: 50}}}
		manual.Person = "anna"
		expectFinding(t, "", s, manual)
		manual.Settled = true
		expectFinding(t, "orphaned", s, manual)
		s.Losses = []history.StateLoss{{Copied: 15, At: 30}}
		expectFinding(t, "", s, manual)
		s.Losses[0].Copied = 0
		expectFinding(t, "orphaned", s, manual)
		s.Events = []history.Event{{Kind: history.Restored, From: manual.Left - 1, To: 30}}
		expectFinding(t, "", s, manual)
		s.Events[0].From = manual.Left + 1 // it is not in the backup
		expectFinding(t, "orphaned", s, manual)
		s.Events[0].From, s.Events[0].To = 0, manual.Left-1 // the new cluster has ended it
		expectFinding(t, "orphaned", s, manual)
		s.Listed[0].From = 20 // the read is concurrent
		expectFinding(t, "", s, manual)
	}
}
