//go:build linux

package testbed

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
)

// ShortLog returns flags with which a node needs a snapshot after a few seconds of absence.
func ShortLog() []string { return []string{"--snapshot-bytes", "50000", "--trailing-logs", "16"} }

// A Trial injects faults into a rig while the caller's clients run, and checks everything that
// their history cannot show. Call Inject and Recover, stop the clients, and then call Check.
type Trial struct {
	Rig *Rig
	// NodeSessions means that each node keeps a session for its clients' commands.
	NodeSessions bool
	// LongHolds means that the clients might need no new grant after the last fault. The grants
	// that Check requests from each node are then the evidence.
	LongHolds bool
	// ClockStepped means that the timestamps in the logs are wrong.
	ClockStepped bool

	Events     []Event
	Broken     bool     // the cluster has not recovered from the last event
	Violations []string // guarantees that the cluster has broken
	Doubts     []string // reasons why the trial cannot pass even without a violation

	notTried []error
	timeline Timeline
	compared int // node states
}

// SelectFaults returns the faults whose names match and that the rig supports. It fails if there is
// none. The report lists the unsupported ones.
func (t *Trial) SelectFaults(only *regexp.Regexp) (faults []Fault, err error) {
	for _, f := range Faults() {
		if !only.MatchString(f.Name) {
			continue
		}
		if err := f.Possible(t.Rig); err != nil {
			t.notTried = append(t.notTried, err)
			continue
		}
		faults = append(faults, f)
	}
	switch {
	case len(faults) > 0:
		return faults, nil
	case len(t.notTried) > 0:
		return nil, errors.Join(t.notTried...)
	default:
		return nil, fmt.Errorf("no name matches %q", only)
	}
}

// Inject runs a nemesis for a while, or until ctx ends.
func (t *Trial) Inject(ctx context.Context, n *Nemesis, lasts time.Duration) {
	ctx, done := context.WithTimeout(ctx, lasts)
	defer done()
	events, err := n.Run(ctx, lasts)
	t.Events = append(t.Events, events...)
	t.Broken = err != nil
	switch {
	case errors.Is(err, ErrNonVoterLeads):
		t.Violations = append(t.Violations, err.Error())
	case err != nil:
		t.doubt("a fault could not be injected or undone: %v", err)
	case len(events) == 0:
		t.doubt("the run ended before its first fault")
	}
}

// Recover restarts the nodes that are down, and waits until all have caught up with a leader.
func (t *Trial) Recover() {
	if t.Broken {
		return
	}
	err := t.Rig.Start()
	if err == nil {
		err = t.Rig.awaitRecovery(context.Background())
	}
	if err != nil {
		t.Broken = true
		t.doubt("the cluster did not recover from its faults: %v", err)
	}
}

// Check checks the nodes, and that the clients' history, whose time 0 is began, is evidence for a
// pass. The clients must have exited.
func (t *Trial) Check(h history.History, began time.Time) {
	t.checkEvidence(h, began)
	if !t.Broken {
		t.checkLiveness()
	}
	t.checkJournals()
	t.CheckLogs()
}

// checkEvidence rejects a trial that any cluster would pass: one whose faults had no effect, or
// whose clients never saw the state that the faults left.
func (t *Trial) checkEvidence(h history.History, began time.Time) {
	for _, e := range t.Events {
		if e.NoElection {
			t.doubt("%s of %s lasted %v and caused no election: the fault had no effect, or failover is broken",
				e.Fault, e.Target, e.End.Sub(e.Begin).Round(time.Second))
		}
	}
	if len(t.Events) > 0 && !t.LongHolds && !t.GrantedSinceHeal(h, began) {
		t.doubt("no lock was granted after the last fault had healed")
	}
}

// GrantedSinceHeal reports whether an acquire that began after all faults had ended succeeded. The
// response to an earlier one might only have been delayed.
func (t *Trial) GrantedSinceHeal(h history.History, began time.Time) bool {
	var healed time.Duration
	for _, e := range t.Events { // concurrent faults end in reverse order
		healed = max(healed, e.End.Sub(began))
	}
	return slices.ContainsFunc(h, func(o history.Op) bool {
		return o.Kind == history.Acquire && o.Status == history.OK && o.Call >= int64(healed)
	})
}

// Verdict combines the verdict on the clients' history with the trial's. A violation always wins.
func (t *Trial) Verdict(clients verdict.Verdict) verdict.Verdict {
	switch {
	case len(t.Violations) > 0:
		return verdict.Violated
	case len(t.Doubts) > 0:
		return verdict.Worst(clients, verdict.Undecided)
	default:
		return verdict.Worst(clients)
	}
}

// Findings returns the violations, and then the doubts.
func (t *Trial) Findings() []string { return slices.Concat(t.Violations, t.Doubts) }

func (t *Trial) doubt(format string, args ...any) {
	t.Doubts = append(t.Doubts, fmt.Sprintf(format, args...))
}
