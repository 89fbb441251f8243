package membership

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Node c, whose last index is 1, campaigns only if a quorum confirms that leader e has exited. It
// waits a round of slots for each better candidate, and one slot for each lower ID.
func TestCampaignSlot(t *testing.T) {
	const never = -1
	m := newTestManager(t, "A B C D -E f")
	gone := m.follow("e")
	for _, test := range []struct {
		confirm map[string]api.Index
		slots   time.Duration
	}{
		{map[string]api.Index{"a": 0, "f": 0}, never},
		{map[string]api.Index{"a": 0, "d": 1}, 1},
		{map[string]api.Index{"a": 1, "d": 0}, 5 + 1},
		{map[string]api.Index{"a": 0, "b": 0, "d": 2}, 5 + 2},
		{map[string]api.Index{"a": 2, "b": 1, "d": 2}, 3*5 + 2},
	} {
		m.script(func(id string, _ peers.Request) peers.Reply {
			if index, ok := test.confirm[id]; ok {
				return peers.Reply{Check: fsm.Check{Index: index}}
			}
			return peers.Reply{Refusal: peers.Refusal{Code: peers.RefusedUnavailable}}
		})
		due := test.slots * heartbeat / slotsPerTimeout
		for after, want := range map[time.Duration]bool{due - 1: false, due: true, 100 * heartbeat: true} {
			ctx, cancel := context.WithCancel(t.Context())
			m.elapse(after, cancel)
			if got := m.AwaitSlot(ctx, gone, Exited) != nil; got != (want && test.slots != never) {
				t.Errorf("%v, after %v: %t", test.confirm, after, got)
			}
			cancel()
		}
	}
	for id, want := range map[string]bool{"": true, "a": false} {
		m.follow(id)
		if m.staysLeaderless(t.Context(), gone, 0) != want {
			t.Errorf("with leader %q, it is not %t", id, want)
		}
	}
	for _, members := range []string{"A -B C -E", "A B c D -E"} { // half of the voters; a non-voter
		m := newTestManager(t, members)
		m.elapse(100*heartbeat, func() {})
		if m.AwaitSlot(t.Context(), m.follow("e"), Exited) != nil {
			t.Errorf("%s: it campaigns", members)
		}
	}
}

// Only a lost stream to the leader starts a probe, and only the leader's exit is confirmed.
func TestLeaderExit(t *testing.T) {
	m := newTestManager(t, "A -B C")
	for _, test := range []struct {
		leader, stream string
		exited         bool
	}{{"", "", false}, {"b", "a", true}, {"b", "b", true}} {
		m.follow(test.leader)
		m.StreamWatch.Lost(member.Ref{ID: test.stream}.Server())
		if probes := len(m.StreamWatch.lost) > 0; probes != (test.stream == "b") {
			t.Errorf("%+v: probes: %t", test, probes)
		}
		r := m.ConfirmLeaderDown(peers.Request{})
		if (r.Refusal == peers.Refusal{}) != test.exited || (r.Check.Index == 1) != test.exited {
			t.Errorf("%+v: got %+v; want a confirmation only if the leader has exited", test, r)
		}
	}
}

// A node reports quorum loss if at least half of the voters did not respond to its last poll, and
// no leader has come or gone since.
func TestQuorumLoss(t *testing.T) {
	for members, missing := range map[string]string{
		"C": "", "A -B C -d": "", "A -B C -D E": "", "-B C": "b", "-D A -B C e": "b, d",
	} {
		m := newTestManager(t, members)
		if why := m.NoLeaderReason(); why != "" {
			t.Errorf("%s, before a poll: %s", members, why)
		}
		m.CheckRemoved(t.Context())
		why := m.NoLeaderReason()
		if (why == "") != (missing == "") || why != "" && !strings.Contains(why, " "+missing+". ") {
			t.Errorf("%s: got %q; want the missing nodes %q", members, why, missing)
		}
		if missing != "" {
			ctx, done := m.WithQuorum(t.Context())
			<-ctx.Done()
			if !errors.Is(context.Cause(ctx), backend.ErrRefused) {
				t.Errorf("%s: got %v; want ErrRefused", members, context.Cause(ctx))
			}
			done()
		}
		for _, id := range []string{"b", ""} {
			m.follow(id)
			if m.NoLeaderReason() != "" {
				t.Errorf("%s, with leader %q: %s", members, id, m.NoLeaderReason())
			}
		}
	}
}

// A member without a leader polls rarely. One that has moved announces its address often.
func TestCheckAddressesInterval(t *testing.T) {
	m := newTestManager(t, "C")
	for _, test := range []struct {
		address, leader string
		want            int32
	}{{m.Address, "c", 0}, {m.Address, "", 6}, {"moved:1", "c", 0}, {"moved:1", "", 120}} {
		var polls atomic.Int32
		m.Address, m.Peers.Address = test.address, test.address
		m.Hints = func() []string { polls.Add(1); return nil }
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute-1)
			defer cancel()
			m.CheckAddresses(ctx, &leader.Leader{ID: test.leader})
		})
		moved := test.address == "moved:1"
		misplaced := m.Peers.Misplaced()
		if polls.Load() != test.want || misplaced != moved || strings.Contains(m.NoLeaderReason(), "--moved") != moved {
			t.Errorf("%+v: %d polls, misplaced: %t, %q", test, polls.Load(), misplaced, m.NoLeaderReason())
		}
	}
}

// Only a leader that can commit says that a node was removed or replaced.
func TestConfirmMember(t *testing.T) {
	m := newTestManager(t, "A C")
	a, _ := m.Member("a")
	want := func(who member.Ref, text string) {
		t.Helper()
		if r := m.ConfirmMember(t.Context(), who); r.Final() != strings.HasPrefix(text, "was") ||
			!strings.Contains(r.Reason, text) {
			t.Errorf("%v: got %+v; want a refusal with %q", who, r, text)
		}
	}
	want(member.Ref{ID: "b"}, "does not lead")
	m.lead()
	want(a.Ref, "")
	want(member.Ref{ID: "a"}, "was replaced")
	want(member.Ref{ID: "b"}, "was removed")
	m.Barrier = func(context.Context) error { return backend.ErrUnknown }
	want(member.Ref{ID: "b"}, "")
}

// RequestStep gives up on an invalid step, and on a first step whose nodes stay unreachable. Its
// error says whether anything might have changed.
func TestRequestStep(t *testing.T) {
	const limit = livenessTimeouts * heartbeat
	m := newTestManager(t, "A C")
	m.follow("a")
	for _, test := range []struct {
		refusal        peers.Refusal
		first, retries bool
		after          time.Duration
		want           error
	}{
		{peers.Refusal{Code: peers.RefusedInvalidStep}, false, false, 0, backend.ErrRefused},
		{peers.Refusal{Code: peers.RefusedUnreachable}, true, true, heartbeat, backend.ErrRefused},
		{peers.Refusal{Code: peers.RefusedUnreachable}, true, true, limit, backend.ErrRefused},
		{peers.Refusal{Code: peers.RefusedUnreachable}, true, false, limit + 1, backend.ErrRefused},
		{peers.Refusal{Code: peers.RefusedUnreachable}, false, true, limit + 1, backend.ErrUnknown},
		{peers.Refusal{Code: peers.RefusedUnavailable}, true, true, limit + 1, backend.ErrRefused},
		{peers.Refusal{Code: peers.RefusedUnknown}, true, true, 0, backend.ErrUnknown},
		// The poll says that this node was removed, which is not what the step asks for.
		{peers.Refusal{Code: peers.RefusedRemoved}, true, true, 0, backend.ErrRefused},
	} {
		test.refusal.Reason = "the reason"
		m.script(func(string, peers.Request) peers.Reply { return peers.Reply{Refusal: test.refusal} })
		for _, step := range []planner.Step{{Action: planner.Remove, ID: "a"}, {Action: planner.Demote, ID: "c"}} {
			ctx, cancel := context.WithCancel(t.Context())
			m.elapse(test.after, func() {})
			q := peers.Request{Kind: peers.RequestChange, Step: &step}
			err := m.RequestStep(ctx, q, test.first, func(string) { cancel() })
			if !errors.Is(err, test.want) || errors.Is(err, context.Canceled) != test.retries ||
				!strings.HasSuffix(err.Error(), "the reason") {
				t.Errorf("%+v, %v: got %v; want the row's error, with the reason", test, step, err)
			}
			cancel()
		}
	}
	m.script(func(string, peers.Request) peers.Reply {
		return peers.Reply{Refusal: peers.Refusal{Code: peers.RefusedUnreachable, Reason: "no contact yet"}}
	})
	ctx, cancel := context.WithCancel(t.Context())
	m.elapse(heartbeat-1, cancel)
	_ = m.RequestStep(ctx, peers.Request{Step: new(planner.Step)}, false, func(text string) {
		t.Errorf("reported before the leader can know:%s", text)
	})
}

// A replacement that has started to remove the old voter keeps the leader's lock, and finishes even
// if it is canceled. Any other change stops.
func TestCanceledChange(t *testing.T) {
	m := newTestManager(t, "A -B C")
	m.follow("a")
	for cancelAt, want := range map[string]string{
		"":                       "join catch_up remove+ promote: <nil>",
		"d catches up":           "join: cluster: d catches up: " + backend.ErrUnknown.Error() + ": context canceled",
		"d is promoted to voter": "join catch_up remove+ promote: <nil>",
	} {
		steps := make(chan string, 4)
		m.script(func(_ string, q peers.Request) peers.Reply {
			steps <- string(q.Step.Action) + map[bool]string{true: "+"}[q.MoreSteps]
			return peers.Reply{}
		})
		ctx, cancel := context.WithCancel(t.Context())
		change := admin.MemberChange{Action: admin.ReplaceMember, Old: "b", ID: "d", Address: "d:1"}
		err := m.Change(ctx, change, func(step string) {
			if step == cancelAt {
				cancel()
			}
		})
		cancel()
		var got []string
		for len(steps) > 0 {
			got = append(got, <-steps)
		}
		if got := fmt.Sprint(strings.Join(got, " "), ": ", err); got != want || m.leaving.Load() {
			t.Errorf("canceled at %q: %s", cancelAt, got)
		}
	}
}

// A change that needs a dead node is planned again, ten times per heartbeat timeout, until the
// leader must know who is alive. A leader is awaited for longer. Invalid changes fail immediately.
func TestChangeIsPlannedAgain(t *testing.T) {
	m := newTestManager(t, "A -B C")
	m.follow("a")
	for _, test := range []struct {
		change  admin.MemberChange
		barrier error
		plans   int
		want    error
	}{
		{admin.MemberChange{Action: admin.TransferLeadership, ID: "b"}, nil, 1 + 10*livenessTimeouts, backend.ErrRefused},
		{admin.MemberChange{Action: admin.TransferLeadership}, backend.ErrUnknown, 1 + 100, leader.ErrNoLeader},
		{admin.MemberChange{Action: admin.TransferLeadership, DryRun: true}, nil, 1, nil},
		{admin.MemberChange{Action: admin.RemoveMember, ID: "z"}, nil, 1, backend.ErrRefused},
		{admin.MemberChange{Action: admin.RemoveMember, ID: "/"}, nil, 0, backend.ErrInvalid},
		{admin.MemberChange{Action: admin.AddMember, Address: "d:1"}, nil, 0, backend.ErrInvalid},
		{admin.MemberChange{Action: admin.ReplaceMember, Old: "b", ID: "d"}, nil, 0, backend.ErrInvalid},
	} {
		synctest.Test(t, func(t *testing.T) {
			plans, start := 0, time.Now().Add(-time.Hour)
			m.clock = func() time.Duration { return time.Since(start) }
			m.Barrier = func(context.Context) error { plans++; return test.barrier }
			ctx, cancel := context.WithTimeout(t.Context(), 10*heartbeat-1)
			defer cancel()
			if err := m.Change(ctx, test.change, func(string) {}); !errors.Is(err, test.want) || plans != test.plans {
				t.Errorf("%+v: %d plans: %v", test.change, plans, err)
			}
		})
	}
}

// ExecuteStep refuses a step with a code that tells the requesting node whether to retry. Only a
// change with more steps keeps the lock.
func TestExecuteStep(t *testing.T) {
	m := newTestManager(t, "-A -B C -d")
	want := func(step planner.Step, want peers.Refusal, held bool) {
		t.Helper()
		got := m.ExecuteStep(t.Context(), peers.Request{Step: &step, MoreSteps: true})
		if got.Code != want.Code || !strings.HasPrefix(got.Reason, want.Reason) || m.Lock.Held(0) != held ||
			m.Lock.Held(lockRetention) {
			t.Errorf("%v: %+v, lock held: %t", step, got, m.Lock.Held(0))
		}
	}
	done := planner.Step{Action: planner.Remove, ID: "z"}
	want(done, peers.Refusal{Code: peers.RefusedNotLeader}, false)
	m.lead()
	want(done, peers.Refusal{}, true)
	want(planner.Step{Action: planner.Promote, ID: "z"},
		peers.Refusal{Code: peers.RefusedInvalidStep, Reason: "no member is named"}, false)
	want(planner.Step{Action: planner.Remove, ID: "a"},
		peers.Refusal{Code: peers.RefusedUnreachable, Reason: "only 1 of 2 voters"}, true)
	want(planner.Step{Action: planner.CatchUp, ID: "d"},
		peers.Refusal{Code: peers.RefusedUnavailable, Reason: "waiting for node d"}, true)
	for _, action := range []planner.Action{planner.Remove, planner.Demote} {
		want(planner.Step{Action: action, ID: "c"},
			peers.Refusal{Code: peers.RefusedNotLeader, Reason: "has transferred"}, true)
	}
	m.Barrier = func(context.Context) error { return backend.ErrUnknown }
	want(done, peers.Refusal{Code: peers.RefusedUnavailable}, true)
}
