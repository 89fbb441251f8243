package leader

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// putReleases adds n commands for session 1 atomically.
func (r *testProposer) putReleases(from, n int) {
	commands := make([]api.Command, n)
	for i := range commands {
		commands[i] = *clustertest.Release(1, api.Seq(from+i))
	}
	r.Inbox.PutAll(nil, encoded(commands...))
	synctest.Wait()
}

// sizesFrom returns the command counts of the entries, starting at the given one.
func (r *testProposer) sizesFrom(entry int) (sizes []int) {
	for _, e := range r.committed()[entry:] {
		sizes = append(sizes, len(e.Commands))
	}
	return sizes
}

// While an entry is in flight, the next follows once half as many commands as in the last two have
// arrived. The rest go into the third.
func TestNextEntryIsSentMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		r.openSessions(1, api.Hour)
		hold := make(chan struct{})
		r.putReleases(1, 10)
		r.setGate(func() error { <-hold; return nil })
		before := len(r.committed())
		for i, n := range []int{10, 9, 1, 100, 100} {
			r.putReleases(100*(i+1), n)
		}
		close(hold)
		synctest.Wait()
		if got := r.sizesFrom(before); !slices.Equal(got, []int{10, 10, 200}) {
			t.Errorf("entries of %v commands", got)
		}
		_ = r.end()
	})
}

// An entry commits while the next one stalls. Machine time stops once that one is too old, counted
// from its proposal, not from when it became the oldest.
func TestStallOfTheNextEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		r.openSessions(1, api.Hour)
		first, second := make(chan struct{}), make(chan struct{})
		gates := []chan struct{}{first, second}
		r.setGate(func() error {
			gate := gates[0]
			gates = gates[1:]
			<-gate
			return nil
		})
		r.putReleases(1, 1)
		r.putReleases(2, 1)
		before := r.machineTime()
		time.Sleep(r.HeartbeatTimeout / 2)
		close(first)
		time.Sleep(10 * r.HeartbeatTimeout)
		if counted := time.Duration(r.machineTime().Sub(before)); counted > r.HeartbeatTimeout {
			t.Errorf("%v were counted", counted)
		}
		if !r.Stalled() {
			t.Error("the leader does not know that it is stalled")
		}
		close(second)
		synctest.Wait()
		_ = r.end()
	})
}

// Raft refuses an entry and accepts the next one. Both are committed once.
func TestRefusedBeforeTheNextEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		r.openSessions(1, api.Hour)
		r.putReleases(1, 1)
		before, calls, hold := len(r.committed()), 0, make(chan struct{})
		r.setGate(func() error {
			calls++
			if calls > 1 {
				return nil
			}
			<-hold
			return ErrRefused
		})
		s := new(remoteNode)
		for seq := range api.Seq(2) {
			r.Inbox.PutAll(s, encoded(*clustertest.Release(1, seq+2)))
			synctest.Wait()
		}
		close(hold)
		time.Sleep(2 * retryAfter)
		synctest.Wait()
		var seqs []api.Seq
		for _, e := range r.committed()[before:] {
			for i := range e.Commands {
				seqs = append(seqs, e.Commands[i].Seq)
			}
		}
		if !slices.Equal(seqs, []api.Seq{3, 2}) || len(s.received()) != 2 {
			t.Errorf("committed %v; %d answers", seqs, len(s.received()))
		}
		if r.last.Applied != r.machine.Facts().Applied {
			t.Errorf("the last entry is %d, not %d", r.last.Applied, r.machine.Facts().Applied)
		}
		_ = r.end()
	})
}

// Raft refuses an entry while the previous one stalls for longer than refusedMax allows. That time
// does not count, since the leader has not retried yet.
func TestRefusedDuringAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		r.openSessions(1, api.Hour)
		calls, hold := 0, make(chan struct{})
		r.setGate(func() error {
			calls++
			if calls == 1 {
				<-hold
			} else if calls == 2 {
				return ErrRefused
			}
			return nil
		})
		before := len(r.committed())
		r.putReleases(1, 1)
		r.putReleases(2, 1)
		time.Sleep(2 * refusedMax * r.HeartbeatTimeout)
		close(hold)
		time.Sleep(2 * retryAfter)
		synctest.Wait()
		if n := len(r.committed()) - before; n != 2 || r.failure != nil {
			t.Errorf("%d entries, and the node has failed: %v", n, r.failure)
		}
		_ = r.end()
	})
}

// A leader is deposed with two entries in flight. One of them commits, and its commands get
// responses.
func TestDeposedWithTwoEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		r.openSessions(1, api.Hour)
		r.putReleases(1, 1)
		calls, hold := 0, make(chan struct{})
		r.setGate(func() error {
			calls++
			if calls == 1 {
				<-hold
				return nil
			}
			return errDeposed
		})
		s := new(remoteNode)
		for seq := range api.Seq(2) {
			r.Inbox.PutAll(s, encoded(*clustertest.Release(1, seq+2)))
			synctest.Wait()
		}
		r.stop()
		synctest.Wait()
		if !r.machine.proposing.Load() {
			t.Error("it ended before its entries")
		}
		close(hold)
		if err := <-r.over; err != errDeposed || len(s.received()) != 1 {
			t.Errorf("ended with %v, and %d answers", err, len(s.received()))
		}
	})
}

// A second entry needs half the commands of the last two, rounded up. Empty entries do not count.
func TestBatchMin(t *testing.T) {
	r := newTestProposer(t, clustertest.Clock())
	r.Propose = func([]byte) func() (machine.Applied, error) {
		return func() (machine.Applied, error) { return machine.Applied{}, nil }
	}
	for _, c := range [][2]int{{1, 1}, {4, 3}, {0, 3}, {8, 6}} { // commands, minimum
		for range c[0] {
			r.arrived.addRaw(write("a", 1, 0))
		}
		r.Proposer.propose()
		if r.batchMin() != c[1] {
			t.Errorf("after an entry of %d commands: %d, want %d", c[0], r.batchMin(), c[1])
		}
	}
}

// At most two entries are in flight. If both commit after leadership is lost, both get responses.
func TestEntriesInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, s, hold := newTestProposer(t, clustertest.Clock()), new(remoteNode), make(chan struct{})
		r.start()
		synctest.Wait()
		r.setGate(func() error { <-hold; return nil })
		large := fsm.Encoded{Raw: write("a", 1, 100_000), Op: api.OpKeyspace} // two fit into an entry
		r.Inbox.PutAll(s, slices.Repeat([]fsm.Encoded{large}, 6))
		synctest.Wait()
		r.stop()
		synctest.Wait()
		close(hold)
		if err := <-r.over; err != errDeposed || !slices.Equal(r.sizesFrom(1), []int{2, 2}) || len(s.received()) != 4 {
			t.Errorf("ended with %v after entries of %v commands and %d responses", err, r.sizesFrom(1), len(s.received()))
		}
	})
}

// A session's node is forgotten when an event cannot reach it. A lost response might be for an old
// command, from a node that the session has since left.
func TestDisconnectedOrigin(t *testing.T) {
	p, gone := NewProposer(Options{}), &remoteNode{gone: true}
	p.noteOrigin(1, gone)
	for i, kind := range []api.OutcomeKind{api.OutcomeResponse, api.OutcomeGranted} {
		p.returnOutcomes(1, []api.Outcome{{Kind: kind, Key: api.Key{Session: 1}}}, []item{{origin: gone}})
		if len(p.sessionOrigins) != 1-i {
			t.Errorf("after outcome %d: %v", i, p.sessionOrigins)
		}
	}
}
