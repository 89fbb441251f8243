package leader

import (
	"cmp"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/fsm/api"
)

// A clientNode is another node, whose clients react to each response.
type clientNode struct {
	*testProposer
	react func(o *api.Outcome, at api.Index)
}

func (n *clientNode) Return(o *api.Outcome, _ uint32, at api.Index) bool {
	if o.Kind == api.OutcomeResponse {
		n.react(o, at)
	}
	return true
}

func (n *clientNode) Flush() {}

func (n *clientNode) send(c *api.Command) { n.Inbox.PutAll(n, encoded(*c)) }

// openFor opens n sessions of an identity, and waits until that is applied. It returns the first
// one.
func (r *testProposer) openFor(identity string, n int) (first api.SessionID) {
	r.t.Helper()
	first = api.SessionID(r.machine.Counts().Sessions) + 1
	for i := range n {
		r.Inbox.putCommand(&api.Command{
			Op: api.OpOpen, Nonce: api.Nonce{Hi: uint64(first), Lo: uint64(i)}, TTL: api.Hour, Identity: identity,
		})
	}
	synctest.Wait()
	return first
}

// One client has thousands of sessions that wait for the same lock and query their position after
// each response. Each query is cheap, but together they fill many entries. Another client's
// renewals do not wait for them.
func TestClientsWithManySessionsDoNotDelayRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const sessions, renewals, entriesMax = 2000, 5, 4
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		busy := r.openFor("busy", sessions)
		other := r.openFor("other", 1)
		ask := func(id api.SessionID) *api.Command {
			return &api.Command{
				Op: api.OpAcquire, Session: id, Seq: 1, Mark: 1, Wait: api.Forever, Identity: "busy",
				Specs: []api.LockSpec{{Name: "n", Kind: api.KindLock, Mode: api.Exclusive}},
			}
		}
		var took []api.Index // entries until each renewal's response
		var sent api.Index
		n := &clientNode{testProposer: r}
		n.react = func(o *api.Outcome, at api.Index) {
			switch {
			case len(took) == renewals:
			case o.Key.Session == other:
				took, sent = append(took, at-sent), at
				n.send(clustertest.Renewal(other, api.Seq(len(took)+1)))
			default:
				n.send(ask(o.Key.Session))
			}
		}
		blocked := make(chan struct{})
		r.setGate(func() error { <-blocked; return nil })
		sent = api.Index(r.index)
		for i := range api.SessionID(sessions) {
			n.send(ask(busy + i))
		}
		n.send(clustertest.Renewal(other, 1))
		close(blocked)
		synctest.Wait()
		_ = r.end()
		for _, entries := range took {
			if len(took) < renewals || entries > entriesMax {
				t.Fatalf("entries until each renewal was answered: %d; want at most %d", took, entriesMax)
			}
		}
	})
}

// One client sends thousands of costly commands while the leader still expects them to be cheap, so
// both entries in flight have far more than they can run. Whenever another client's release
// arrives, it does not wait for all of these.
func TestOverfullEntriesDoNotDelayOthers(t *testing.T) {
	const sessions, copies, entriesMax = 300, 10_000, 4
	for after := range api.Index(4) { // entries before the release is sent
		synctest.Test(t, func(t *testing.T) {
			r := newTestProposer(t, clustertest.Clock())
			r.start()
			busy := r.openFor("busy", sessions)
			other := r.openFor("other", 1)
			ask := func(id api.SessionID) *api.Command {
				return &api.Command{
					Op: api.OpAcquire, Session: id, Seq: 1, Mark: 1, Wait: api.Forever,
					Identity: "busy", Specs: []api.LockSpec{{Name: "n", Kind: api.KindLock, Mode: api.Exclusive}},
				}
			}
			for i := range api.SessionID(sessions) {
				r.Inbox.putCommand(ask(busy + i))
			}
			synctest.Wait()
			blocked := make(chan struct{})
			r.setGate(func() error { <-blocked; return nil })
			var first, sent, answered api.Index
			n := &clientNode{testProposer: r}
			n.react = func(o *api.Outcome, at api.Index) {
				first = cmp.Or(first, at)
				if o.Key.Session == other {
					answered = at
				} else if sent == 0 && at >= first+after {
					sent = at
					n.send(&api.Command{
						Op: api.OpRelease, Session: other, Seq: 1, Grant: 1, Identity: "other",
					})
				}
			}
			flood := slices.Repeat([]api.Command{*ask(busy + sessions - 1)}, copies)
			r.Inbox.PutAll(n, encoded(flood...))
			close(blocked)
			synctest.Wait()
			_ = r.end()
			if answered == 0 || answered > sent+entriesMax {
				t.Errorf("the release was sent after entry %d, and answered in entry %d", sent, answered)
			}
		})
	}
}
