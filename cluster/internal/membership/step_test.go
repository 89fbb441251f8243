package membership

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// The leader adds a node only if it responds as the step says, and agrees. Each move is numbered.
func TestJoinAndMove(t *testing.T) {
	m := newTestManager(t, "C")
	m.elect(t)
	d := m.startPeer(t, "d", true)
	want := func(step planner.Step, reason string) {
		t.Helper()
		got := m.ExecuteStep(t.Context(), peers.Request{Step: &step})
		if (got == peers.Refusal{}) != (reason == "") || !strings.Contains(got.Reason, reason) {
			t.Fatalf("%v: %+v, want %q", step, got, reason)
		}
	}
	join := planner.Step{Action: planner.Join, ID: "d", Address: d.Address}
	want(planner.Step{Action: planner.Join, ID: "d", Address: "127.0.0.1:1"}, "waiting for node d to respond")
	want(planner.Step{Action: planner.Join, ID: "e", Address: d.Address}, "has ID d, not e")
	m.script(func(string, peers.Request) peers.Reply { return peers.Reply{Refusal: peers.Refusal{Reason: "refuses"}} })
	want(join, "node d refuses")
	m.script(func(string, peers.Request) peers.Reply { return peers.Reply{} })
	var log strings.Builder
	m.Logger = slog.New(slog.NewTextHandler(&log, nil))
	_ = m.Raft().Apply(nil, 0).Error()
	want(join, "")
	if index := m.Raft().Stats()["last_snapshot_index"]; index == "0" || log.Len() > 0 {
		t.Errorf("no snapshot for the new node: %s", &log)
	}
	want(planner.Step{Action: planner.Move, ID: "d", Instance: d.Identity.Record().Instance, Address: "d:1"}, "")
	if node, _ := m.Member("d"); node.Address != "d:1" || node.Move != 1 || node.Voter || !m.OnlyVoter() {
		t.Errorf("got %+v; want a non-voter at d:1, after move 1", node)
	}
}

// A leader without a successor looks for one for a few heartbeat timeouts.
func TestTransferTimesOut(t *testing.T) {
	m := newTestManager(t, "C -d")
	m.elect(t)
	assert.NoError(t, m.Transfer(t.Context(), ""), "the only voter")
	d, _ := m.Member("d")
	m.Raft().AddVoter(d.Server(), d.Raft(), 0, 0) // in effect, but never committed
	clustertest.Eventually(t, "a second voter", func() bool { return !m.OnlyVoter() })
	m.HeartbeatTimeout = time.Second
	m.inBubble(t, time.Minute, func(ctx context.Context, m *Manager) {
		start := m.Now()
		if err := m.Transfer(ctx, ""); !errors.Is(err, ErrNoSuccessor) || (m.Now()-start-1)/stepInterval != 12 {
			t.Errorf("%v after %v", err, m.Now()-start)
		}
	})
}

// Loops that wait for something poll at a limited rate, and end when the node stops.
func TestPollingRates(t *testing.T) {
	m := newTestManager(t, "C")
	polls := 0
	m.lead()
	m.Barrier = func(context.Context) error { polls++; return backend.ErrUnknown }
	m.inBubble(t, time.Second, func(_ context.Context, m *Manager) {
		q := peers.Request{Step: &planner.Step{Action: planner.Remove, ID: "z"}}
		err := m.RequestStep(context.Background(), q, true, func(string) {})
		if polls < 4 || polls > 40 || !errors.Is(err, backend.ErrRefused) || !strings.Contains(err.Error(), "shutting down") {
			t.Errorf("%d requests in a second: %v", polls, err)
		}
	})
	m = newTestManager(t, "C -D")
	m.inBubble(t, time.Second, func(ctx context.Context, m *Manager) {
		began := m.Now()
		ctx, done := m.WithQuorum(ctx)
		defer done()
		time.Sleep(250 * time.Millisecond)
		m.lastPoll.Store(&memberPoll{during: m.Leadership.Current()})
		<-ctx.Done()
		if took := m.Now() - began; took != 300*time.Millisecond {
			t.Errorf("quorum loss was noticed after %v of virtual time, want the check at 300ms", took)
		}
	})
	m.inBubble(t, time.Second, func(_ context.Context, m *Manager) {
		m.DeferExit()()
		for _, want := range []bool{true, false} {
			synctest.Wait()
			if m.leaving.Load() != want {
				t.Errorf("the exit is deferred: %t", !want)
			}
			time.Sleep(exitDelay)
		}
	})
}

// A node that removes itself keeps running until the change returns. If the response is lost, a
// poll shows that it succeeded.
func TestNodeRemovesItself(t *testing.T) {
	for removed, want := range map[bool]error{false: backend.ErrRefused, true: nil} {
		m := newTestManager(t, "A C")
		m.follow("a")
		m.script(func(_ string, q peers.Request) peers.Reply {
			if q.Step == nil && removed {
				return peers.Reply{Refusal: peers.Refusal{Code: peers.RefusedRemoved}}
			}
			if q.Step != nil && !m.leaving.Load() {
				t.Error("the node would stop before it responds")
			}
			return peers.Reply{Refusal: peers.Refusal{Code: peers.RefusedUnavailable, Reason: "busy"}}
		})
		ctx, cancel := context.WithCancel(t.Context())
		err := m.Change(ctx, admin.MemberChange{Action: admin.RemoveMember, ID: "c"}, func(text string) {
			if text == "  busy" {
				cancel()
			}
		})
		cancel()
		if !errors.Is(err, want) {
			t.Errorf("removed: %t: %v", removed, err)
		}
	}
}

// A member that has moved logs that once. It announces its address to the leader, and asks for a
// move only with the operator's confirmation.
func TestReportMove(t *testing.T) {
	m := newTestManager(t, "A C")
	var log strings.Builder
	m.Logger = slog.New(slog.NewTextHandler(&log, nil))
	requests := make(chan peers.RequestKind, 9)
	m.script(func(_ string, q peers.Request) peers.Reply { requests <- q.Kind; return peers.Reply{} })
	at, _ := m.Member("c")
	m.Address = "moved:1"
	for _, test := range []struct {
		leader string
		moved  bool
		want   int
	}{{"", true, 0}, {"a", false, 1}, {"a", true, 2}} {
		m.Moved = test.moved
		m.reportMove(t.Context(), m.follow(test.leader), at.ServerAddress)
		if len(requests) != test.want {
			t.Errorf("%+v: %d requests", test, len(requests))
		}
		for len(requests) > 0 {
			<-requests
		}
	}
	if strings.Count(log.String(), "\n") != 1 {
		t.Errorf("got %v; want one line", log.String())
	}
}

// A fleet confirms every address, and its pods have a new one after each restart.
func TestOnlyAnUnconfirmedMoveIsAWarning(t *testing.T) {
	for moved, want := range map[bool]string{true: "level=INFO", false: "level=WARN"} {
		m := newTestManager(t, "A C")
		var log strings.Builder
		m.Logger = slog.New(slog.NewTextHandler(&log, nil))
		at, _ := m.Member("c")
		m.Address, m.Moved = "moved:1", moved
		m.reportMove(t.Context(), m.follow(""), at.ServerAddress)
		if !strings.Contains(log.String(), want) {
			t.Errorf("moved=%t: got %s; want %s", moved, &log, want)
		}
	}
}

// The only voter must not start at a new address while it still responds at its old one.
func TestRejectDuplicate(t *testing.T) {
	for members, want := range map[string]bool{"C a": true, "-C": false, "A C": false} {
		m := newTestManager(t, members)
		err := m.RejectDuplicate()
		m.Address = "moved:1"
		if err != nil || (m.RejectDuplicate() != nil) != want {
			t.Errorf("%s: %v at the old address, %v at the new one", members, err, m.RejectDuplicate())
		}
	}
}
