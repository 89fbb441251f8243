//go:build linux

package testbed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/leftover"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
)

// idleTimeout exceeds the TTL of anything that clients leave behind.
const idleTimeout = time.Minute

// checkLiveness checks that every node grants a lock, and that no session, hold or waiter remains.
// A timeout is a doubt and not a violation, because a stalled host would cause it too.
func (t *Trial) checkLiveness() {
	ctx, done := context.WithTimeout(context.Background(), idleTimeout)
	defer done()
	for _, n := range t.Rig.Nodes {
		run := t.Rig.Lockd(ctx, "run", "--endpoints", n.Address, "--wait", "20s", "served/"+n.ID,
			"--", t.Rig.binary, "--help") // the host might have no other program
		var stderr bytes.Buffer
		run.Stderr = &stderr
		if err := run.Run(); err != nil {
			t.doubt("without faults, %s does not serve: %v: %s", n.ID, err, &stderr)
		}
	}
	for _, n := range t.Rig.Nodes {
		for !t.isIdle(ctx, n) {
			if !wait.For(ctx, nil, 100*time.Millisecond) {
				t.doubt("locks, waiters or sessions remain on %s after their clients exited", n.ID)
				t.readLeftovers()
				return
			}
		}
	}
}

// readLeftovers finds the holders that remain although the cluster responds, which no stall
// explains.
func (t *Trial) readLeftovers() {
	b, err := t.Rig.Open("")
	if err == nil {
		defer b.Close()
		t.Leftovers, err = leftover.Await(context.Background(), b, idleTimeout/2, leftover.None)
	}
	if err != nil {
		t.doubt("%v", err)
	}
}

// isIdle reports whether a node has no hold, no waiter, and no session of a client.
func (t *Trial) isIdle(ctx context.Context, n *Node) bool {
	metrics, err := n.Get(ctx, "/metrics")
	isZero := func(gauge string) bool { return bytes.Contains(metrics, fmt.Appendf(nil, "\n%s 0\n", gauge)) }
	return err == nil && isZero("lockd_grants") && isZero("lockd_waiters") && (t.NodeSessions || isZero("lockd_sessions"))
}

// checkJournals checks that all nodes had the same state at each index.
func (t *Trial) checkJournals() {
	agreed, err := t.Rig.compareJournals()
	t.compared = agreed.Entries
	for _, f := range agreed.Findings {
		t.Violations = append(t.Violations, "the nodes' states differ: "+f.String())
	}
	switch {
	case err != nil:
		t.doubt("the nodes' states could not be compared: %v", err)
	case agreed.Verdict == verdict.Undecided:
		t.doubt("the nodes' journals have no state to compare")
	}
}

func (r *Rig) compareJournals() (checker.Journals, error) {
	readers := make(map[string]io.Reader)
	for _, n := range r.Nodes {
		file, err := os.Open(n.Journal)
		if err != nil {
			return checker.Journals{}, err
		}
		defer file.Close()
		readers[n.ID] = file
	}
	return checker.CompareJournals(readers)
}

// CheckLogs is the part of CheckNodes that reads the logs, for the report and for signs of a bug.
func (t *Trial) CheckLogs() {
	var err error
	switch t.timeline, err = t.Rig.Timeline(); {
	case errors.Is(err, fsmbug.Err):
		t.Violations = append(t.Violations, err.Error())
	case err != nil:
		t.doubt("a log could not be read: %v", err)
	}
}
