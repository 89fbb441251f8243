package cluster

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// Any node can report the health of all. A node that is down is reported as such, and the rest
// still respond.
func TestHealth(t *testing.T) { bubble.Test(t, testHealth) }

func testHealth(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, follower := w.leaderAndFollower()
	down := 0
	for _, c := range w.all() {
		if c != leader && c != follower {
			w.kill(c)
			down++
		}
	}
	w.until("both to have applied the same, and to know their disks", func() bool {
		return leader.machine.AppliedIndex() == follower.machine.AppliedIndex() && leader.storage.Space().Size > 0 &&
			follower.storage.Space().Size > 0
	})
	for _, c := range []*testNode{leader, follower} {
		answers := 0
		for _, h := range c.internal().MembersHealth(context.Background()) {
			if h.Responded {
				answers++
				if h.Term == 0 || h.DiskSize == 0 || h.Applied == 0 || h.Condition.Build == "" || h.Behind > 0 {
					t.Errorf("%s says %+v", c.id, h)
				}
			} else if !reflect.DeepEqual(h, admin.NodeHealth{ID: h.ID}) {
				t.Errorf("%s knows of a dead node: %+v", c.id, h)
			}
		}
		if answers != 3-down {
			t.Errorf("%s: %d answers", c.id, answers)
		}
	}
}

// Look uses the current time, even when no entries arrive.
func TestLook(t *testing.T) { bubble.Test(t, testLook) }

func testLook(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	p := w.open(w.leader(), time.Hour)
	w.do(w.leader(), p.acquire("a", 0))
	for _, c := range w.all() {
		w.until("the lock to be held for a while", func() bool {
			var held api.Duration
			if err := c.internal().Look(func(v fsm.BriefView) {
				for _, h := range v.Summary("a", 1).Holders {
					held = h.Held
				}
			}); err != nil {
				t.Fatal(err)
			}
			return held > 300*api.Millisecond
		})
	}
}

// A node that serves clients still reports a problem as its reason to wait.
func TestHealthHasTheNodesProblem(t *testing.T) { bubble.Test(t, testHealthHasTheNodesProblem) }

func testHealthHasTheNodesProblem(t *testing.T) {
	w := newTestCluster(t, 1, func(c *Config) {
		c.Wiring.NextStart = func() error { return errors.New("bad file") }
	})
	n := w.leader()
	_, err := n.storage.CheckSpace()
	require.NoError(t, err)
	w.until("the problem to be reported", func() bool { return n.ownHealth().Waiting == "bad file" })
	n.port.Usage().Of("greedy").Add(usage.Followers, usage.FollowersMax)
	wantAllSet(t, n.internal().MembersHealth(w.ctx())[0], "Behind", "DiskLow", "ClientCertificates", "Join", "Mirror",
		"MirrorTroubles", "Rival", "Overload", "Unready", "Leaving", "ChangesMembers", "CommitWait",
		"Unreliable", "SparesBehind")
	require.Positive(t, n.Metrics().DiskFree, "the metrics lack the free space")
}

// A follower that cannot forward commands has a leader, and passes the readiness probe.
func TestExaminationTestsACommand(t *testing.T) { bubble.Test(t, testExaminationTestsACommand) }

func testExaminationTestsACommand(t *testing.T) {
	w := newTestCluster(t, 2, nil) // with a third voter, the leader would make way
	leader, follower := w.leaderAndFollower()
	for _, h := range leader.internal().ExamineMembers(w.ctx()) {
		require.Empty(t, h.Unready+h.Unreliable, h.ID)
	}
	w.blockStreams(transport.KindForward, true)
	require.NoError(t, follower.Health())
	require.Contains(t, follower.testedHealth(true).Unreliable, "test command")
}

// A node that stalls now and then can pass any single test.
func TestRecentStallsCount(t *testing.T) { bubble.Test(t, testRecentStallsCount) }

func testRecentStallsCount(t *testing.T) {
	n := newTestCluster(t, 1, nil).leader()
	n.observeDelay(time.Minute)
	require.Contains(t, n.testedHealth(true).Unreliable, "paused")
	for range latenciesMeasured {
		for _, took := range []time.Duration{time.Minute, time.Millisecond, time.Millisecond} {
			n.observeWrite(took)
		}
	}
	require.Contains(t, n.testedHealth(true).Unreliable, "disk has stalled")
	require.Equal(t, time.Minute, n.condition().WriteTime, "doctor would miss the slow disk")
	time.Sleep(latenciesMeasuredFor + time.Second)
	require.Empty(t, n.testedHealth(true).Unreliable)
}

// Operators are warned about a limit before clients are rejected.
func TestSizeProblem(t *testing.T) {
	if p := sizeProblem(79, api.LimitSessions.String()); p != "" {
		t.Errorf("got %v; want none", p)
	}
	p := sizeProblem(80, api.LimitSessions.String())
	if !strings.Contains(p, "80% of a limit is in use (sessions: 1048576)") {
		t.Errorf("got %v; want a text with %q", p, "80% of a limit is in use (sessions: 1048576)")
	}
}

// An invalid policy file is reported before a problem that only the next start would have.
func TestPolicyIsReported(t *testing.T) { bubble.Test(t, testPolicyIsReported) }

func testPolicyIsReported(t *testing.T) {
	n := openEmpty(t, Config{
		Wiring: wiring.Extras{
			Policy:    func() (string, error) { return "hash", errors.New("one\ntwo\xff") },
			NextStart: func() error { return errors.New("later") },
		},
	})
	time.Sleep(time.Second)
	h := n.ownHealth()
	assert.Equal(t, "hash", h.Condition.Policy, "policy")
	assert.Equal(t, "invalid policy file; the previous version remains in use: one; two?", h.Condition.Files, "files")
	assert.Equal(t, api.LevelLatest, h.Condition.Latest, "latest level")
	limit, wanted := n.port.Descriptors()
	assert.Equal(t, [2]int{limit, wanted}, [2]int{h.Condition.Descriptors, h.Condition.DescriptorsWanted},
		"descriptors")
	assert.Equal(t, time.Second, h.Condition.Clock, "clock")
}

// If nodes that were meant to form one cluster have formed two, both of them log that.
func TestOtherClustersAreReported(t *testing.T) { bubble.Test(t, testOtherClustersAreReported) }

func testOtherClustersAreReported(t *testing.T) {
	var logs [2]kit.LogBuffer
	heard := func(i int) func(*Config) {
		return func(cfg *Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(&logs[i], &slog.HandlerOptions{Level: slog.LevelError}))
		}
	}
	here := newTestCluster(t, 1, heard(0))
	there := here.newNeighbor(heard(1))
	own, other := here.nodes["a"], there.nodes["a"]
	there.kill(other)
	there.tune = func(cfg *Config) {
		heard(1)(cfg)
		cfg.Join = []string{own.address}
	}
	there.restart(other)
	here.until("both to say so", func() bool { return logs[0].String() != "" && logs[1].String() != "" })
	for i := range logs {
		text := logs[i].String()
		if strings.Count(text, "ERROR") != 1 || !strings.Contains(text, own.identity.ClusterID().String()) ||
			!strings.Contains(text, other.identity.ClusterID().String()) {
			t.Errorf("one of them says:\n%s", text)
		}
	}
}
