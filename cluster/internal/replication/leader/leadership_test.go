package leader

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/fsm/api"
)

// A testLeadership is a Leadership that is driven by a test instead of Raft.
type testLeadership struct {
	*Leadership
	t           *testing.T
	newProposer func() *Proposer
	proposers   []*testProposer
	leader      string
	refuse      atomic.Pointer[error] // error that raft returns for proposals
	ends        atomic.Int32
	gains       chan bool
	moved       chan raft.Observation
	over        chan struct{}
	parts       sync.WaitGroup
	cancel      context.CancelFunc
}

func newTestLeadership(t *testing.T, dependents ...Dependent) *testLeadership {
	c := &testLeadership{t: t, gains: make(chan bool), moved: make(chan raft.Observation, 1), over: make(chan struct{})}
	var ctx context.Context
	ctx, c.cancel = context.WithCancel(context.Background())
	c.Leadership = NewLeadership(ctx, "me", "me:1", func() (string, string) {
		if c.leader == "" {
			return "", ""
		}
		return c.leader, c.leader + ":1"
	})
	c.refuse.Store(new(error))
	c.newProposer = func() *Proposer {
		r := newTestProposer(t, clustertest.Clock())
		r.gate = func() error { return *c.refuse.Load() }
		c.proposers = append(c.proposers, r)
		return r.Proposer
	}
	c.parts.Go(func() { c.Watch(c.source(), c.gains, c.moved, c.over) })
	c.parts.Go(func() { c.Run(c.source(), dependents...) })
	return c
}

// source follows c.newProposer, which a test can replace.
func (c *testLeadership) source() Proposers {
	return Proposers{New: func() *Proposer { return c.newProposer() }, OnEnd: func() { c.ends.Add(1) }}
}

func (c *testLeadership) close() {
	c.cancel()
	c.Stop()
	close(c.over)
	c.parts.Wait()
}

func (c *testLeadership) currentProposer() *Proposer {
	synctest.Wait()
	return c.Current().Proposer
}

// A second gain without a loss in between creates a new proposer.
func TestEveryGainCreatesAProposer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestLeadership(t)
		c.gains <- true
		first := c.currentProposer()
		if first == nil || len(c.proposers[0].committed()) != 1 {
			t.Fatal("no takeover")
		}
		before := c.Current()
		if before.ID != "me" || before.Address != "me:1" {
			t.Errorf("got %+v; want this node as the leader", before)
		}
		c.gains <- true
		second := c.currentProposer()
		<-before.Changed
		if second == nil || second == first || len(c.proposers[1].committed()) != 1 {
			t.Error("the second gain went on with the first proposer")
		}
		if first.Inbox.Put(0, 0, nil) {
			t.Error("the first proposer still takes commands")
		}
		c.gains <- false
		if c.currentProposer() != nil || c.ends.Load() != 2 {
			t.Errorf("%d ends, want 2", c.ends.Load())
		}
		c.close()
	})
}

// T8: a proposer is about to stamp an entry when its node gains leadership again. Stopping it does
// not prevent that stamp, so the next takeover must wait.
//
//fault:proposers-overlap
func TestTakeoverFollowsTheLastStamp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestLeadership(t)
		defer c.close()
		c.gains <- true
		old := c.currentProposer()
		resume := make(chan struct{})
		old.Floor = func() api.Token { // called just before the stamp
			<-resume
			return 0
		}
		old.Inbox.putCommand(clustertest.Release(1, 1))
		synctest.Wait()
		c.gains <- true
		synctest.Wait()
		assert.Empty(t, c.proposers[1].committed(), "a takeover while the old clock can still stamp")
		close(resume)
		synctest.Wait()
		assert.Len(t, c.proposers[0].committed(), 2, "want the old takeover and the release")
		assert.Len(t, c.proposers[1].committed(), 1, "want the new takeover")
	})
}

// Raft's main loop never has to wait, whatever the proposers do.
func TestGainsAreReceivedWhileAProposerHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestLeadership(t)
		hold := make(chan struct{})
		c.newProposer = func() *Proposer {
			r := newTestProposer(t, clustertest.Clock())
			r.gate = func() error { <-hold; return raft.ErrLeadershipLost }
			c.proposers = append(c.proposers, r)
			return r.Proposer
		}
		for range 10 {
			c.gains <- true
			synctest.Wait()
			c.gains <- false
		}
		c.gains <- true
		synctest.Wait()
		close(hold)
		synctest.Wait()
		ran := 0
		for _, r := range c.proposers {
			select {
			case <-r.ctx.Done():
				if r.Inbox.Put(0, 0, nil) {
					t.Error("a proposer that is over takes commands")
				}
			default:
				ran++
			}
		}
		if ran != 1 || c.Current().Proposer == nil {
			t.Errorf("%d proposers are not over, want the last", ran)
		}
		c.close()
	})
}

// If a proposer ends because Raft refuses it, a new one takes over, until Raft reports the loss of
// leadership.
func TestTakeoverIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestLeadership(t)
		strange := errors.New("strange")
		c.refuse.Store(&strange)
		c.gains <- true
		synctest.Wait()
		c.refuse.Store(new(error))
		time.Sleep(takeoverRetryAfter)
		if c.currentProposer() == nil || len(c.proposers) != 2 || len(c.proposers[1].committed()) != 1 {
			t.Errorf("%d proposers", len(c.proposers))
		}
		c.gains <- false
		c.refuse.Store(&raft.ErrNotLeader)
		c.gains <- true
		synctest.Wait()
		c.gains <- false
		time.Sleep(10 * takeoverRetryAfter)
		if c.currentProposer() != nil || len(c.proposers) != 3 {
			t.Errorf("%d proposers, want 3", len(c.proposers))
		}
		c.close()
	})
}

func TestCurrentLeaderFollowsRaft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestLeadership(t)
		first := c.Current()
		c.leader = "other"
		c.moved <- raft.Observation{}
		<-first.Changed
		if at := c.Current(); at.ID != "other" || at.Address != "other:1" {
			t.Errorf("got %+v; want the other node as the leader", at)
		}
		second := c.Current()
		c.moved <- raft.Observation{}
		synctest.Wait()
		if c.Current() != second {
			t.Error("the same leader is another Leader")
		}
		c.leader = "me" // raft has this state before it reports the gain
		c.moved <- raft.Observation{}
		<-second.Changed
		if at := c.Current(); at.ID != "" || at.Proposer != nil {
			t.Errorf("got %+v; want no leader", at)
		}
		c.close()
		c.setLeading(c.source(), true)
		if c.Current().Proposer != nil {
			t.Error("a proposer after the end")
		}
	})
}

// A dependent runs once per leader, with a context that ends with that leader. One that is slow to
// return delays no other dependent, and continues with the latest leader.
func TestDependents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var prompt, slow []string
		release := make(chan struct{})
		c := newTestLeadership(t,
			func(_ context.Context, l *Leader) { slow = append(slow, l.ID); <-release },
			func(ctx context.Context, l *Leader) { prompt = append(prompt, l.ID); <-ctx.Done() },
		)
		synctest.Wait()
		for _, id := range []string{"a", "a", "b"} {
			c.leader = id
			c.moved <- raft.Observation{}
			synctest.Wait()
		}
		close(release)
		synctest.Wait()
		if !slices.Equal(prompt, []string{"", "a", "b"}) || !slices.Equal(slow, []string{"", "b"}) {
			t.Errorf("the prompt dependent ran for %q, the slow one for %q", prompt, slow)
		}
		last := c.Current()
		c.close()
		if last.Context().Err() == nil {
			t.Error("the leader's context outlives the node")
		}
	})
}

// A change counts only if another node leads. Uncounted time adds up over all terms.
func TestLeadershipCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestLeadership(t)
		defer c.close()
		for _, id := range []string{"a", "", "a", "b"} {
			c.leader = id
			c.Publish()
		}
		for term := range 2 {
			c.gains <- true
			p := c.currentProposer()
			p.clockMu.Lock()
			p.clock = clock.Clock{Suspended: true}
			p.clock.Advance(time.Second)
			p.clockMu.Unlock()
			if changes, uncounted := c.Counts(); changes != 3 || uncounted != time.Duration(term+1)*time.Second {
				t.Errorf("term %d: %d changes, %v uncounted", term, changes, uncounted)
			}
		}
	})
}

// A proposer that keeps failing does not spin.
func TestTakeoverRetriesArePaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestLeadership(t)
		defer c.close()
		c.refuse.Store(&raft.ErrNotLeader)
		c.gains <- true
		time.Sleep(time.Second)
		synctest.Wait()
		if c.ends.Load() != 21 {
			t.Errorf("%d takeovers in one second", c.ends.Load())
		}
	})
}
