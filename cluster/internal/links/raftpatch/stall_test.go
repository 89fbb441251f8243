package raftpatch

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
)

// What a follower does between two observations, while entry 10 is pending.
var behaviors = map[string]func(*followerState){
	"stuck":    func(*followerState) {},
	"down":     func(c *followerState) { c.contact = time.Time{} },
	"complete": func(c *followerState) { c.stored = 10 },
	"writing":  func(c *followerState) { c.recordBusy(0) },
	"catching-up": func(c *followerState) {
		c.recordResponse(&raft.AppendEntriesRequest{Entries: entriesFrom(1, 1)}, &raft.AppendEntriesResponse{Success: true})
	},
	"full": func(c *followerState) {
		c.recordResponse(&raft.AppendEntriesRequest{Entries: entriesFrom(1, 1)}, new(raft.AppendEntriesResponse))
	},
	"receiving":      func(c *followerState) { c.recordBusy(1000 - c.steps - min(c.missing, 1)) },
	"stuck-snapshot": func(c *followerState) { c.recordBusy(1000) },
}

func TestWhenALeaderShouldMakeWay(t *testing.T) {
	for followers, want := range map[string]int{
		"":                               0, // a sole voter
		"stuck":                          0, // the follower could not win
		"stuck stuck":                    2,
		"stuck stuck-snapshot":           2,
		"stuck down":                     0,
		"stuck full":                     0,
		"full full":                      0,
		"stuck writing":                  0,
		"stuck catching-up":              0,
		"stuck receiving":                0,
		"complete stuck stuck stuck":     3,
		"complete complete stuck stuck":  0,
		"complete stuck down down":       1, // the first could win with this node's vote
		"stuck stuck down down":          0,
		"complete receiving stuck stuck": 0,
		"complete writing down down":     0,
	} {
		synctest.Test(t, func(t *testing.T) {
			kinds := strings.Fields(followers)
			ids := []string{"a", "b", "c", "d", "e"}[:1+len(kinds)]
			a := newTransports(t, ids...)[0]
			a.layer.LastIndex = func() uint64 { return 10 }
			watch := a.WatchStalls(func(raft.ServerID) time.Duration { return 0 })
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
		old.trans.MakeWay()
		term := old.CurrentTerm()
		time.Sleep(holdBackTimeouts*old.trans.layer.HeartbeatTimeout - time.Millisecond)
		assert.NotEqual(t, raft.Leader, old.State())
		assert.Equal(t, term, old.CurrentTerm())
		w.leader(old)
	})
}
