//go:build linux

package testbed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
)

// ShortLog returns flags with which a node needs a snapshot after a few seconds of absence.
func ShortLog() []string { return []string{"--snapshot-bytes", "50000", "--trailing-logs", "16"} }

// A Trial injects faults into a rig while the caller's clients run, and checks everything that
// their history cannot show. Call Inject and Recover, stop the clients, and then call
// CheckProgress and CheckNodes.
type Trial struct {
	Rig *Rig
	// NodeSessions means that each node keeps a session for its clients' commands.
	NodeSessions bool
	// LongHolds means that the clients might need no new grant after the last fault. The grants
	// that CheckProgress requests from each node are then the evidence.
	LongHolds bool
	// ClockStepped means that the timestamps in the logs are wrong.
	ClockStepped bool

	Events     []Event
	Broken     bool     // the cluster has not recovered from the last event
	Violations []string // guarantees that the cluster has broken
	// Leftovers are the holders that have outlived the clients by over a minute.
	Leftovers []checker.Leftover
	Doubts    []string // reasons why the trial cannot pass even without a violation

	timeline Timeline
	compared int // node states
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
		t.doubt("the run ended before its first fault that could act")
	}
}

// FailPower injects a PowerFailure, which lasts until the cluster has recovered from it.
func (t *Trial) FailPower() {
	if t.Broken {
		return
	}
	begin := time.Now()
	if err := t.Rig.FailPower(t.Rig.Nodes...); err != nil {
		t.Broken = true
		t.doubt("a fault could not be injected or undone: %s: %v", PowerFailure, err)
		return
	}
	t.Recover()
	t.Events = append(t.Events, Event{Fault: PowerFailure, Target: idsOf(t.Rig.Nodes), Begin: begin, End: time.Now()})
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

// CheckProgress checks that every node still serves, and that the clients' history, whose time 0 is
// began, is evidence for a pass. The clients must have exited. It finds doubts,
// and Leftovers.
func (t *Trial) CheckProgress(h history.History, began time.Time) {
	t.checkEvidence(h, began)
	if !t.Broken {
		t.checkLiveness()
	}
}

// CheckNodes checks the nodes' journals and logs.
func (t *Trial) CheckNodes() {
	t.checkJournals()
	t.CheckLogs()
}

// checkEvidence rejects a trial that any cluster would pass: one whose faults had no effect, or
// whose clients never saw the state that the faults left. It also rejects one in which a fault
// stopped grants that a quorum could have continued.
func (t *Trial) checkEvidence(h history.History, began time.Time) {
	for _, e := range t.Events {
		if e.NoElection {
			t.doubt("%s of %s lasted %v and caused no election: the fault had no effect, or failover is broken",
				e.Fault, e.Target, e.End.Sub(e.Begin).Round(time.Second))
		}
		if e.NoGrant {
			t.doubt("%s of %s blocked an acquire for %v, although the other nodes could have granted it: "+
				"the leader did not make way, or the host stalled",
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

func (t *Trial) doubt(format string, args ...any) {
	t.Doubts = append(t.Doubts, fmt.Sprintf(format, args...))
}
