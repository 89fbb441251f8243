package raftpatch

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// What a follower does between two observations, while entry 10 is pending.
var behaviors = map[string]func(*followerState){
	"stuck":    func(*followerState) {},
	"down":     func(c *followerState) { c.contact = time.Time{} },
	"complete": func(c *followerState) { c.stored = 10 },
	"working":  func(c *followerState) { c.steps++ },
	"unlinked": func(c *followerState) { c.contact = time.Time{} }, // but others reach it
	"catching-up": func(c *followerState) {
		c.recordResponse(&raft.AppendEntriesRequest{Entries: entriesFrom(1, 1)}, &raft.AppendEntriesResponse{Success: true})
	},
	"full": func(c *followerState) {
		c.recordResponse(&raft.AppendEntriesRequest{Entries: entriesFrom(1, 1)}, new(raft.AppendEntriesResponse))
	},
}

func TestWhenALeaderShouldMakeWay(t *testing.T) {
	for followers, want := range map[string]int{
		"":                              0, // a sole voter
		"stuck":                         0, // the follower could not win
		"stuck stuck":                   2,
		"stuck unlinked":                2,
		"complete unlinked":             0,
		"stuck down":                    0,
		"stuck full":                    0,
		"full full":                     0,
		"stuck working":                 0,
		"stuck catching-up":             0,
		"complete stuck stuck stuck":    3,
		"complete stuck stuck down":     2,
		"complete complete stuck stuck": 0,
		"complete working stuck stuck":  0,
		"complete stuck down down":      0,
	} {
		synctest.Test(t, func(t *testing.T) {
			kinds := strings.Fields(followers)
			ids := []string{"a", "b", "c", "d", "e"}[:1+len(kinds)]
			a := newTransports(t, ids...)[0]
			a.layer.LastIndex = func() uint64 { return 10 }
			watch := a.WatchStalls()
			watch.Forwarded = func(raft.ServerID) time.Duration { return time.Since(a.layer.start) }
			watch.Alive = func(raft.ServerID) bool { return false }
			watch.ReachedByOthers = func(id raft.ServerID) bool {
				return kinds[slices.Index(ids, member.ParseRef(string(id)).ID)-1] == "unlinked"
			}
			observe := func() (time.Duration, []raft.ServerID) {
				time.Sleep(time.Minute) // as if this process were paused
				for i, kind := range kinds {
					a.layer.update(testAddress(ids[1+i]).Server(), func(c *followerState) {
						c.contact = time.Now()
						behaviors[kind](c)
					})
				}
				return watch.Observe(time.Second)
			}
			observe()
			observe()
			lasted, stalled := observe()
			assert.Len(t, stalled, want, "%q", followers)
			assert.Equal(t, time.Duration(min(want, 1))*2*time.Second, lasted, "%q", followers)
			a.layer.CommitIndex = a.layer.LastIndex
			lasted, _ = observe()
			assert.Zero(t, lasted, "%q, with no entry pending", followers)
		})
	}
}

// Its log is the longest, so it would win.
//
//fault:stalled-leader-returns
func TestLeaderThatHasMadeWayHoldsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startRafts(t, "a", "b", "c")
		old := w.leader(w.all...)
		w.connect(func(from, to *testRaft) bool { return from != old }) // no other node can campaign
		term := old.CurrentTerm()
		old.trans.MakeWay(term)
		time.Sleep(holdBackTimeouts*old.trans.layer.HeartbeatTimeout - time.Millisecond)
		assert.NotEqual(t, raft.Leader, old.State())
		assert.Equal(t, term, old.CurrentTerm())
		w.leader(old)
	})
}

// A member is starved even though a quorum commits without it.
func TestStarvedMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTransports(t, "a", "stuck", "complete", "working", "restored")[0]
		a.layer.LastIndex = func() uint64 { return 10 }
		a.layer.CommitIndex = a.layer.LastIndex
		a.layer.update(testAddress("restored").Server(), func(c *followerState) { c.matched = 10 })
		watch := a.WatchStalls()
		watch.Forwarded = func(raft.ServerID) time.Duration { return 0 }
		watch.ReachedByOthers = func(raft.ServerID) bool { return false }
		watch.Alive = func(raft.ServerID) bool { return true }
		stuck := testAddress("stuck").Server()
		for range 3 {
			a.layer.update(testAddress("complete").Server(), behaviors["complete"])
			a.layer.update(testAddress("working").Server(), behaviors["working"])
			watch.Observe(time.Second)
		}
		assert.Equal(t, map[raft.ServerID]time.Duration{stuck: 2 * time.Second}, watch.Starved(time.Second))
		assert.Empty(t, watch.Starved(3*time.Second))
		a.layer.update(stuck, behaviors["catching-up"])
		watch.Observe(time.Second)
		assert.NotContains(t, watch.Starved(time.Second), stuck)
	})
}

// A member that was down lacks entries too, but the network is not at fault.
func TestStarvationBeginsWhenAMemberResponds(t *testing.T) {
	for _, sign := range []string{"heartbeats", "its own stream"} {
		synctest.Test(t, func(t *testing.T) {
			a, b := newTransports(t, "a", "b")[0], testAddress("b").Server()
			a.layer.LastIndex = func() uint64 { return 10 }
			watch, isAlive := a.WatchStalls(), false
			watch.Forwarded = func(raft.ServerID) time.Duration { return 0 }
			watch.ReachedByOthers = func(raft.ServerID) bool { return false }
			watch.Alive = func(raft.ServerID) bool { return isAlive }
			for range 15 {
				watch.Observe(time.Second)
			}
			assert.Empty(t, watch.Starved(time.Second), "while it is down")

			if isAlive = sign != "heartbeats"; !isAlive {
				a.layer.update(b, func(c *followerState) { c.contact = time.Now() })
			}
			for range 3 {
				watch.Observe(time.Second)
			}
			assert.Equal(t, 2*time.Second, watch.Starved(time.Second)[b], "once %s show that it runs", sign)
		})
	}
}
