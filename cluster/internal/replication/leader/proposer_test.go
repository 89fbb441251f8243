package leader

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// A testProposer is a Proposer with a real Machine and a fake Raft, which commits every entry
// unless gate returns an error.
type testProposer struct {
	*Proposer
	t       *testing.T
	machine *watchedMachine
	failure error
	writing atomic.Bool // a write to the log is in progress
	heard   clock.Reading
	awaited []api.Index // what OnAwaited was called with

	mu      sync.Mutex
	before  chan struct{} // closed when the last proposal completes, to preserve order
	index   uint64
	term    uint64
	gate    func() error // called before each commit; an error is raft's
	entries []fsm.Entry  // committed
	over    chan error
}

// noCallers implements Callers for a machine without callers.
type noCallers struct{}

func (noCallers) Applied(api.Index, []api.Outcome, func(int) uint32, func() *fsm.View) error {
	return nil
}
func (noCallers) Restored(api.Index, func(api.Key) (api.Outcome, fsm.Found)) {}
func (noCallers) Respond(error)                                              {}

// A watchedMachine records whether the proposer has called SetProposing.
type watchedMachine struct {
	*machine.Machine
	proposing atomic.Bool
}

func (a *watchedMachine) SetProposing(on bool) {
	a.proposing.Store(on)
	a.Machine.SetProposing(on)
}

func newTestProposer(t *testing.T, now func() time.Duration) *testProposer {
	r := &testProposer{t: t, term: 3, over: make(chan error, 1), gate: func() error { return nil }}
	fail := func(err error) { r.failure = err }
	r.machine = &watchedMachine{Machine: machine.New(machine.Options{
		Callers: noCallers{}, Subs: machine.NewSubscriptions(), SnapshotBytes: 1 << 30, Fail: fail,
		Failed:  func() bool { return false },
		Journal: func(fsm.Check) {}, Logger: slog.New(slog.DiscardHandler),
	})}
	r.Proposer = NewProposer(Options{
		Machine: r.machine, Propose: r.propose, Writing: r.writing.Load, Now: now, HeartbeatTimeout: 700 * time.Millisecond,
		Fail: fail, OnAwaited: func(at api.Index, term api.Term) {
			r.awaited = append(r.awaited, at+1000*api.Index(term))
		}, LastReading: func() clock.Reading { return r.heard }, Forming: formed, OnFull: func() {},
		Logger: slog.New(slog.DiscardHandler),
	})
	return r
}

func (r *testProposer) propose(entry []byte) func() (machine.Applied, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before, over := r.before, make(chan struct{})
	r.before = over
	return func() (machine.Applied, error) {
		defer close(over)
		if before != nil {
			<-before
		}
		return r.commitEntry(entry)
	}
}

func (r *testProposer) commitEntry(b []byte) (machine.Applied, error) {
	r.mu.Lock()
	gate := r.gate
	r.mu.Unlock()
	if err := gate(); err != nil {
		return machine.Applied{}, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var e fsm.Entry
	if err := fsm.DecodeEntry(b, &e); err != nil {
		return machine.Applied{}, err
	}
	r.entries = append(r.entries, e)
	r.index++
	switch out := r.machine.Apply(&raft.Log{Index: r.index, Term: r.term, Data: b}).(type) {
	case *machine.Applied:
		return *out, nil
	case error:
		return machine.Applied{}, out
	}
	return machine.Applied{}, errors.New("nothing came of it")
}

func (r *testProposer) start() { go func() { r.over <- r.run() }() }

func (r *testProposer) end() error {
	r.stop()
	return <-r.over
}

func (r *testProposer) setGate(gate func() error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.gate = gate
}

func (r *testProposer) committed() []fsm.Entry {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.entries
}

// openSessions opens n sessions and waits until that is applied.
func (r *testProposer) openSessions(n int, ttl api.Duration) {
	r.t.Helper()
	for i := range n {
		r.Inbox.putCommand(&api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1, Lo: uint64(i)}, TTL: ttl})
	}
	synctest.Wait()
}

func (r *testProposer) sessionExists(id api.SessionID) bool {
	return r.machine.TTL(id) != 0
}

func TestTakeoverComesBeforeStamps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.Inbox.putCommand(clustertest.Release(1, 1))
		r.start()
		synctest.Wait()
		assert.ErrorIs(t, r.end(), errDeposed)
		got := r.committed()
		if len(got) != 2 || got[0].Commands[0].Op != api.OpTakeover || got[0].Term != 0 || got[0].Now != 0 {
			t.Fatalf("entries %+v; want a takeover without a stamp first", got)
		}
		if got[1].Term != 3 || got[1].Commands[0].Op != api.OpRelease || got[1].Check.Index != 1 {
			t.Errorf("then %+v; want the release, of term 3, with the chain at 1", got[1])
		}
	})
}

func TestEntriesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		name := strings.Repeat("n", api.NameSizeMax)
		n := 2 * api.EntrySizeMax / api.NameSizeMax
		for i := range n {
			r.Inbox.putCommand(&api.Command{
				Op: api.OpAcquire, Session: 1, Seq: api.Seq(i + 1),
				Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
			})
		}
		for i := range fsm.CommandsMax + 1 {
			r.Inbox.putCommand(clustertest.Renewal(1, api.Seq(i)))
		}
		r.start()
		synctest.Wait()
		_ = r.end()
		seen := 0
		for _, e := range r.committed()[1:] {
			size := 0
			for i := range e.Commands {
				size += len(api.AppendCommand(nil, &e.Commands[i]))
			}
			if size > api.EntrySizeMax || len(e.Commands) > fsm.CommandsMax {
				t.Errorf("an entry of %d bytes, %d commands", size, len(e.Commands))
			}
			seen += len(e.Commands)
		}
		if want := n + fsm.CommandsMax + 1; seen != want {
			t.Errorf("%d commands committed, want %d", seen, want)
		}
	})
}

// T2: a renewal that waits to be batched is stamped when it leaves, not when it arrived, so its
// session has its whole TTL from then.
//
//fault:stamp-precedes-command
func TestStampIsReadLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		r.openSessions(1, 10*api.Second)
		origin := r.machine.Facts().Now
		begun := time.Now()
		time.Sleep(time.Second + clock.Interval/2) // so that the ticker does not advance the clock when the entry leaves
		sent := time.Since(begun)
		r.Inbox.putCommand(clustertest.Renewal(1, 1))
		time.Sleep(batchDelayMax)
		synctest.Wait()
		_ = r.end()
		if at := time.Duration(r.machine.Facts().Now.Sub(origin)); at < sent+batchDelayMax {
			t.Errorf("renewed at %v, though the entry left at %v", at, sent+batchDelayMax)
		}
	})
}

// T3: the commands of an entry that is stamped in one term and committed in another are applied,
// but the entry does not advance machine time.
//
//fault:old-term-advances-time
func TestEntryOfAnOlderTermDoesNotAdvanceTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		r.openSessions(1, 10*api.Second)
		hold := make(chan struct{})
		r.setGate(func() error { <-hold; return nil })
		time.Sleep(3 * time.Hour / 100)
		r.Inbox.putCommand(&api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 9}, TTL: api.Second})
		synctest.Wait() // it is stamped, but raft does not have it yet
		r.mu.Lock()
		r.term = 5 // after another leader, this node leads again
		r.mu.Unlock()
		before := r.machine.Facts().Now
		close(hold)
		synctest.Wait()
		if now := r.machine.Facts().Now; now != before {
			t.Errorf("time moved by %v", time.Duration(now.Sub(before)))
		}
		if !r.sessionExists(1) || !r.sessionExists(2) {
			t.Error("the command did not run, or a session expired")
		}
		_ = r.end()
	})
}

// T4: the log stalls for 6 s, and the renewals of sessions with a TTL of 5 s queue up behind it.
// All sessions survive, because the stall is not counted.
//
//fault:stall-counts-as-time
func TestSessionsSurviveAStalledLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		r.openSessions(100, 5*api.Second)
		before := r.machine.Facts().Now
		hold := make(chan struct{})
		r.setGate(func() error { <-hold; return nil })
		r.Inbox.putCommand(clustertest.Release(1, 1))
		synctest.Wait()
		time.Sleep(6 * time.Second)
		for i := range 50 {
			r.Inbox.putCommand(clustertest.Renewal(api.SessionID(i+1), 1))
		}
		close(hold)
		time.Sleep(time.Second)
		synctest.Wait()
		for i := range 100 {
			if !r.sessionExists(api.SessionID(i + 1)) {
				t.Fatalf("session %d died of the stall", i+1)
			}
		}
		if passed := time.Duration(r.machine.Facts().Now.Sub(before)); passed > 2*time.Second {
			t.Errorf("%v counted of a stall of 6 s", passed)
		}
		if r.uncounted() < 5*time.Second {
			t.Errorf("only %v uncounted", r.uncounted())
		}
		_ = r.end()
	})
}

// T5: the process is paused for 9 s. The proposer does not count that time, even if it runs before
// the ticker.
//
//fault:pause-counts-as-time
func TestSessionsSurviveAStoppedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stopped time.Duration
		born := time.Now()
		r := newTestProposer(t, func() time.Duration { return time.Since(born) + stopped })
		r.start()
		r.openSessions(10, api.Second)
		r.clockMu.Lock() // keeps the clock from advancing
		stopped = 9 * time.Second
		r.clockMu.Unlock()
		r.Inbox.putCommand(clustertest.Release(1, 1))
		synctest.Wait()
		for i := range 10 {
			if !r.sessionExists(api.SessionID(i + 1)) {
				t.Fatalf("session %d died of the pause", i+1)
			}
		}
		_ = r.end()
	})
}

// Deadlines are met without any commands, by empty entries at least 20 ms apart.
func TestProposerExpiresWhatIsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		for i := range 40 {
			r.Inbox.putCommand(&api.Command{
				Op: api.OpOpen, Nonce: api.Nonce{Hi: 1, Lo: uint64(i)}, TTL: api.Second + api.Duration(i)*api.Millisecond,
			})
		}
		synctest.Wait()
		before := len(r.committed())
		time.Sleep(900 * time.Millisecond)
		synctest.Wait()
		if n := len(r.committed()); n != before {
			t.Errorf("%d entries while nothing was due", n-before)
		}
		time.Sleep(200 * time.Millisecond)
		synctest.Wait()
		for i := range 40 {
			if r.sessionExists(api.SessionID(i + 1)) {
				t.Fatalf("session %d outlived its TTL", i+1)
			}
		}
		if n := len(r.committed()) - before; n == 0 || n > 4 {
			t.Errorf("%d entries for 40 deadlines within 40 ms, want 2 to 4", n)
		}
		_ = r.end()
	})
}

func TestDeposedProposerProposesNothing(t *testing.T) {
	for _, lost := range []error{raft.ErrLeadershipLost, raft.ErrNotLeader, raft.ErrRaftShutdown, errors.New("disk")} {
		t.Run(lost.Error(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newTestProposer(t, clustertest.Clock())
				r.start()
				synctest.Wait()
				calls := 0
				r.setGate(func() error { calls++; return lost })
				r.Inbox.putCommand(clustertest.Release(1, 1))
				if err := <-r.over; !errors.Is(err, lost) {
					t.Errorf("ended with %v", err)
				}
				if calls != 1 || r.machine.proposing.Load() {
					t.Errorf("%d proposals, proposing %v", calls, r.machine.proposing.Load())
				}
			})
		})
	}
}

// Raft refuses entries for a while during a failed leadership transfer.
func TestRefusedEntryGetsANewStamp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		r.openSessions(1, 10*api.Second)
		before := r.machine.Facts().Now
		left := 5
		r.setGate(func() error {
			left--
			if left >= 0 {
				return ErrRefused
			}
			return nil
		})
		r.Inbox.putCommand(clustertest.Release(1, 1))
		time.Sleep(time.Second)
		synctest.Wait()
		if passed := time.Duration(r.machine.Facts().Now.Sub(before)); passed < 5*retryAfter {
			t.Errorf("stamped %v after the last entry; it left after 5 refusals", passed)
		}
		_ = r.end()
	})
}

//fault:raft-refuses-forever
func TestProposerFailsIfRefusedForever(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.setGate(func() error { return ErrRefused })
		r.start()
		assert.ErrorIs(t, <-r.over, ErrRefused)
		if !errors.Is(r.failure, failure.ErrStuck) {
			t.Errorf("failed with %v", r.failure)
		}
		if got := r.Now(); got != 7020*time.Millisecond {
			t.Errorf("failed after %v, want at the first retry after ten heartbeat timeouts", got)
		}
	})
}

// A new leader's first write has several slow fsyncs, and Raft accepts no other entry meanwhile.
func TestRefusedDuringAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.writing.Store(true)
		r.setGate(func() error {
			if r.writing.Load() {
				return ErrRefused
			}
			return nil
		})
		r.start()
		time.Sleep(2 * refusedMax * r.HeartbeatTimeout)
		r.writing.Store(false)
		time.Sleep(2 * retryAfter)
		synctest.Wait()
		if n := len(r.committed()); n != 1 || r.failure != nil {
			t.Errorf("%d entries, and the node has failed: %v", n, r.failure)
		}
		_ = r.end()
	})
}

func TestProposerStopsWhileRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.setGate(func() error { return ErrRefused })
		r.start()
		time.Sleep(100 * time.Millisecond)
		assert.ErrorIs(t, r.end(), errDeposed)
		again := newTestProposer(t, clustertest.Clock())
		again.stop()
		if err := again.run(); !errors.Is(err, errDeposed) || len(again.committed()) != 0 {
			t.Errorf("a proposer that was over before it began: %v", err)
		}
	})
}

// Responses go to their command's stream. Events go to the stream on which their session last sent
// a command.
func TestOutcomesReachTheirNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		r.openSessions(2, 10*api.Second)
		a, b := new(remoteNode), new(remoteNode)
		acquire := func(id api.SessionID, seq api.Seq) api.Command {
			return api.Command{
				Op: api.OpAcquire, Session: id, Seq: seq, Wait: api.Forever,
				Specs: []api.LockSpec{{Name: "n", Kind: api.KindLock, Mode: api.Exclusive}},
			}
		}
		r.Inbox.PutAll(a, encoded(acquire(1, 1)))
		r.Inbox.PutAll(b, encoded(acquire(2, 1)))
		synctest.Wait()
		first := a.received()
		if len(first) != 1 || first[0].Result.Status != api.StatusOK {
			t.Fatalf("a got %+v; want only StatusOK", first)
		}
		if got := b.received(); len(got) != 1 || got[0].Result.Status != api.StatusQueued {
			t.Fatalf("b got %+v; want only StatusQueued", got)
		}
		release := api.Command{Op: api.OpRelease, Session: 1, Seq: 2, Grant: first[0].Result.Grant}
		r.Inbox.PutAll(a, encoded(release))
		synctest.Wait()
		if got := a.received(); len(got) != 2 || got[1].Key != release.Key() {
			t.Errorf("a got %+v; want a second response, to its release", got)
		}
		if got := b.received(); len(got) != 2 || got[1].Kind != api.OutcomeGranted || got[1].Event != 1 {
			t.Errorf("b got %+v; want its grant", got)
		}
		// Session 2 moves to a, and b disconnects.
		b.disconnect()
		r.Inbox.PutAll(a, encoded(*clustertest.Renewal(2, 1)))
		time.Sleep(batchDelayMax)
		synctest.Wait()
		if got := a.received(); len(got) != 4 || got[3].Event != 1 {
			t.Errorf("a got %+v; want the renewal's answer and the event again", got)
		}
		// Session 1 moves to the leader's own node. Both expire, and no state is kept for them.
		r.Inbox.putCommand(clustertest.Renewal(1, 1))
		time.Sleep(11 * time.Second)
		synctest.Wait()
		if got := a.received(); len(got) != 5 || got[4].Kind != api.OutcomeEnded || got[4].Key.Session != 2 {
			t.Errorf("a got %+v; want the end of session 2", got)
		}
		_ = r.end()
		if len(r.sessionOrigins) != 0 {
			t.Errorf("%d sessions remembered", len(r.sessionOrigins))
		}
	})
}

// A remoteNode records the outcomes that are returned to it.
type remoteNode struct {
	mu     sync.Mutex
	queued []api.Outcome
	all    []api.Outcome
	gone   bool
}

func (f *remoteNode) Return(o *api.Outcome, _ uint32, _ api.Index) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.queued = append(f.queued, *o)
	return !f.gone
}

func (f *remoteNode) Flush() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all, f.queued = append(f.all, f.queued...), nil
}

func (f *remoteNode) received() []api.Outcome {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.all)
}

func (f *remoteNode) disconnect() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.gone = true
}

// A read's node responds when it applies the entry, so it is notified of the commit immediately. A
// local read causes no notification.
func TestReadOfAnotherNodeIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		synctest.Wait()
		read := api.Command{Op: api.OpRead, Nonce: api.Nonce{Hi: 1}}
		r.Inbox.putCommand(&read)
		synctest.Wait()
		r.Inbox.PutAll(new(remoteNode), encoded(read))
		synctest.Wait()
		_ = r.end()
		if n := len(r.committed()); n != 3 || !slices.Equal(r.awaited, []api.Index{3003}) {
			t.Errorf("%d entries; awaited %v", n, r.awaited)
		}
	})
}

// Raft refuses an entry while this node still leads. The leader retries it, and no command is sent
// twice.
func TestRefusedByRaft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		r.openSessions(1, 10*api.Second)
		left := 3
		r.setGate(func() error {
			left--
			if left >= 0 {
				return ErrRefused
			}
			return nil
		})
		before := len(r.committed())
		s := new(remoteNode)
		r.Inbox.PutAll(s, encoded(api.Command{Op: api.OpAcquire, Session: 1, Seq: 1,
			Specs: []api.LockSpec{{Name: "n", Kind: api.KindLock, Mode: api.Exclusive}}}))
		time.Sleep(4 * retryAfter)
		synctest.Wait()
		if got := s.received(); len(got) != 1 || got[0].Result.Status != api.StatusOK {
			t.Errorf("got %+v; want only StatusOK", got)
		}
		if n := len(r.committed()) - before; n != 1 {
			t.Errorf("%d entries", n)
		}
		_ = r.end()
	})
}
