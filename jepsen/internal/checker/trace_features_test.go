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
	return history.Attempt{
		Hold: history.Hold{Name: name}, Prefix: strings.HasSuffix(name, "/"), TTL: 30, Requested: from, Left: to,
	}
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

func TestPrefixExcludesNamesBelow(t *testing.T) {
	var s history.Trace
	expectFinding(t, "two clients hold", s, holdOf("p/", 1, 2, 20), holdOf("p/q/a", 2, 10, 30))
	expectFinding(t, "two clients hold", s, holdOf("p/a", 1, 2, 20), holdOf("p/", 2, 10, 30))
	expectFinding(t, "two clients hold", s, holdOf("p/q/", 1, 2, 20), holdOf("p/", 2, 10, 30))
	expectFinding(t, "", s, holdOf("p/q/", 1, 2, 20), holdOf("p/a", 2, 10, 30), holdOf("p/q", 3, 12, 30))

	s.Events = []history.Event{{Kind: history.Forced, Name: "p/a", From: 5, To: 6}}
	expectFinding(t, "", s, holdOf("p/a", 1, 2, 20), holdOf("p/", 2, 10, 30))
	expectFinding(t, "two clients hold", s, holdOf("p/", 1, 2, 20), holdOf("p/a", 2, 10, 30))
}

func TestPrefixLeavesNoWaiterStuck(t *testing.T) {
	s := history.Trace{Events: []history.Event{{Kind: history.Healthy, From: 1, To: 300}}}
	prefix, below := waitFor("p/", 5, 300), waitFor("p/a", 6, 300)
	expectFinding(t, `no client gets "p/"`, s, prefix, holdOf("r/b", 1, 2, 290))
	expectFinding(t, `no client gets "p/a"`, s, prefix, below)
	expectFinding(t, "", s, below, holdOf("p/", 1, 2, 290))
	expectFinding(t, "", s, prefix, below, holdOf("p/b", 1, 2, 290))
	expectFinding(t, `no client gets "p/a"`, s, waitFor("p/", 5, 50), below, holdOf("p/b", 1, 2, 290))
	// Two brief waits, each during a handoff below the prefix.
	expectFinding(t, "", s, waitFor("p/", 5, 6), holdOf("p/b", 1, 8, 290), waitFor("p/", 292, 293))

	late := holdOf("p/a", 2, 200, 210)
	expectFinding(t, "still waiting", s, prefix, holdOf("p/b", 1, 2, 290), late)
	late.Within = "r/b"
	expectFinding(t, "still waiting", s, prefix, holdOf("p/b", 1, 2, 290), late)
	late.Within = "p/b"
	expectFinding(t, "", s, prefix, below, holdOf("p/b", 1, 2, 290), late)
}

func TestOnlyAFreezeOvertakes(t *testing.T) {
	s := history.Trace{Events: []history.Event{{Kind: history.Healthy, From: 1, To: 220}}}
	manual := func(t history.Attempt) history.Attempt {
		t.Person = "anna"
		return t
	}
	running, queued := holdOf("p/q/a", 1, 2, 190), waitFor("p/q/a", 5, 220)
	freeze := manual(holdOf("p/q/", 2, 200, 210))
	expectFinding(t, "", s, running, queued, freeze)
	expectFinding(t, "", s, running, waitFor("p/q/", 5, 220), freeze)
	expectFinding(t, "still waiting", s, running, manual(waitFor("p/q/", 5, 220)), freeze)
	expectFinding(t, "still waiting", s, running, waitFor("p/", 5, 220), freeze)
	expectFinding(t, "still waiting", s, running, queued, holdOf("p/q/", 2, 200, 210))
	expectFinding(t, "still waiting", s, running, queued, manual(holdOf("p/q/a", 2, 200, 210)))
	expectFinding(t, "still waiting", s, running, queued, freeze, holdOf("p/q/a", 3, 213, 215))

	outer := manual(holdOf("p/", 2, 200, 210))
	queued.Revision = true
	for _, keeps := range []history.Attempt{queued, manual(waitFor("p/q/", 5, 220))} {
		expectFinding(t, "still waiting", s, running, keeps, outer)
		expectFinding(t, "", s, holdOf("p/", 1, 2, 190), keeps, outer)
	}
}

func TestFreezeSparesOnlyWhatAHolderNeeds(t *testing.T) {
	s := history.Trace{Events: []history.Event{{Kind: history.Healthy, From: 1, To: 220}}}
	running, queued := holdOf("p/a", 1, 2, 190), waitFor("p/a", 5, 220)
	spared := holdOf("p/a", 2, 200, 210)
	spared.Requested, spared.Within = 150, "db"
	freeze, needs := waitFor("p/", 160, 220), waitFor("db", 170, 220)
	needs.Within = "p/b"
	expectFinding(t, "still waiting", s, running, queued, spared, freeze, needs)
	freeze.Person = "anna"
	expectFinding(t, "", s, running, queued, spared, freeze, needs)
	expectFinding(t, "still waiting", s, running, queued, spared, freeze, waitFor("db", 170, 220))
	freeze.Requested = 10
	expectFinding(t, "still waiting", s, running, queued, spared, freeze, needs)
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
