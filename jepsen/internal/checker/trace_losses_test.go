package checker

import (
	"testing"

	"github.com/lockd-io/lockd/jepsen/history"
)

func TestHoldsOverlapOnlyUntilTheLostLeaseEnds(t *testing.T) {
	s := history.Trace{Losses: []history.StateLoss{{At: 50}}}
	expectFinding(t, "", s, holdOf("a", 1, 40, 80), holdOf("a", 2, 60, 99))
	expectFinding(t, "two clients hold", s, holdOf("a", 1, 40, 81), holdOf("a", 2, 60, 99))
	// Two old holds, and two new ones.
	expectFinding(t, "two clients hold", s, holdOf("a", 1, 40, 70), holdOf("a", 2, 45, 70))
	expectFinding(t, "two clients hold", s, holdOf("a", 1, 55, 70), holdOf("a", 2, 60, 70))
	// A hold that the old disks have can continue, unless another client has held the lock since.
	expectFinding(t, "", s, holdOf("a", 1, 40, 200), holdOf("a", 2, 210, 220))
	expectFinding(t, "does not increase", s, holdOf("a", 1, 40, 200), holdOf("a", 2, 60, 70))
}

func TestTokensRiseAcrossALoss(t *testing.T) {
	s := history.Trace{Losses: []history.StateLoss{{At: 50}}}
	expectFinding(t, "used twice", s, holdOf("a", 5, 40, 70), holdOf("b", 5, 60, 70))
	expectFinding(t, "not above an earlier", s, holdOf("a", 5, 40, 70), holdOf("b", 4, 60, 70))
}

func TestClientsRecoverFromALoss(t *testing.T) {
	s := history.Trace{
		Losses: []history.StateLoss{{Copied: 15, At: 50}},
		Events: []history.Event{{Kind: history.Healthy, From: 60, To: 300}},
	}
	expectFinding(t, "no client gets", s, holdOf("a", 1, 10, 20), waitFor("a", 45, 300))
}

func TestRepeatedID(t *testing.T) {
	s := history.Trace{IDs: []history.ID{{Kind: "session", Value: "7"}, {Kind: "grant", Value: "7"}}}
	expectFinding(t, "", s)
	s.IDs = append(s.IDs, history.ID{Kind: "grant", Value: "7", At: 60})
	expectFinding(t, "grant ID 7 is issued twice", s)
}

func TestReplayMatchesNoNewHold(t *testing.T) {
	s := history.Trace{
		Losses: []history.StateLoss{{Copied: 5, At: 50}}, Replays: []history.Use{{Requested: 10, From: 11, Sent: 60}},
	}
	expectFinding(t, "", s)
	s.Replays[0].Accepted = true
	expectFinding(t, "matches a new one", s)
	s.Losses[0].Copied = 20 // the old disks have revived the hold
	expectFinding(t, "", s)
}

func TestStaleWrite(t *testing.T) {
	old := history.Use{Name: "a", Requested: 10, From: 11, Accepted: true}
	s := history.Trace{Writes: []history.Use{old, old, {Name: "a", Requested: 60, From: 61}, old}}
	expectFinding(t, "stale write", s)
	s.Writes[3].Accepted = false
	expectFinding(t, "", s)
}
