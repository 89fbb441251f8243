package membership

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// The leader's lock tells changes apart by their IDs. A dry run sends nothing.
func TestStepsCarryTheirChangesID(t *testing.T) {
	m := newTestManager(t, "A -B C")
	m.follow("a")
	ids := make(chan api.Nonce, 100)
	m.script(func(_ string, q peers.Request) peers.Reply {
		ids <- q.Change
		return peers.Reply{}
	})
	for _, dryRun := range []bool{false, true, false} {
		c := admin.MemberChange{Action: admin.ReplaceMember, Old: "b", ID: "d", Address: "d:1", DryRun: dryRun}
		require.NoError(t, m.Change(t.Context(), c, func(string) {}))
	}
	steps := make(map[api.Nonce]int)
	for len(ids) > 0 {
		steps[<-ids]++
	}
	if len(steps) != 2 {
		t.Errorf("the steps of two changes, by ID: %v", steps)
	}
}

// A step waits for another change, and reports that once.
func TestStepWaitsForAnotherChange(t *testing.T) {
	m := newTestManager(t, "C")
	m.lead()
	m.inBubble(t, time.Minute, func(ctx context.Context, m *Manager) {
		m.Lock.Acquire(api.Nonce{Hi: 1}, "a replacement", m.Now())
		m.Lock.Release(true, m.Now())
		var reported []string
		q := peers.Request{Step: &planner.Step{Action: planner.Remove, ID: "z"}}
		assert.NoError(t, m.RequestStep(ctx, q, true, func(text string) { reported = append(reported, text) }))
		if !slices.Equal(reported, []string{"  waiting for another membership change: a replacement"}) {
			t.Errorf("reported %q", reported)
		}
	})
}

// A step can have an effect only if it was sent to a leader.
func TestStepWithoutAResponse(t *testing.T) {
	m := newTestManager(t, "-A C")
	for id, want := range map[string]peers.Refusal{
		"":  {Code: peers.RefusedUnavailable, Reason: "waiting for a leader"},
		"a": {Code: peers.RefusedUnknown, Reason: "waiting for leader a to respond"},
	} {
		m.follow(id)
		if got := m.AskLeader(t.Context(), peers.Request{}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

// A node that could not work as a member is refused permanently, with the reason.
func TestUnsuitableNodeIsNotAdded(t *testing.T) {
	m := newTestManager(t, "C")
	m.Peers.Level = func() api.Level { return api.LevelLatest + 1 }
	d := m.startPeer(t, "d", true)
	for address, reason := range map[string]string{
		m.Address:                                "the leader's own address",
		d.Address:                                "only supports level",
		strings.Replace(d.Address, ":", ":0", 1): "advertises " + d.Address,
	} {
		got, err := m.join(t.Context(), planner.Step{Action: planner.Join, ID: "d", Address: address})
		if err != nil || got.Code != peers.RefusedInvalidStep || !strings.Contains(got.Reason, reason) {
			t.Errorf("got %+v, %v; want %q", got, err, reason)
		}
	}
}

// A new node at a dead leader's address does not speak for that leader.
func TestStepReachesAnotherNode(t *testing.T) {
	m := newTestManager(t, "A C")
	d := m.startPeer(t, "d", true)
	m.Leadership = leader.NewLeadership(t.Context(), "c", m.Address, func() (id, address string) { return "a", d.Address })
	m.Leadership.Publish()
	m.script(func(string, peers.Request) peers.Reply { return peers.Reply{Refusal: refusedStep("is in no cluster")} })
	if got := m.AskLeader(t.Context(), peers.Request{}); got.Code != peers.RefusedUnknown {
		t.Errorf("got %+v; want RefusedUnknown", got)
	}
}
