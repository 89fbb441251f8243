package leader

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// A takeover takes a while to commit. It is preceded in the log by entries that the previous leader
// stamped during that time. If the clock were read when the takeover is proposed, that time would
// be counted twice.
//
//fault:clock-starts-early
func TestNothingCountsBeforeTakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const theirs = api.Instant(40 * api.Second)
		r := newTestProposer(t, clustertest.Clock())
		hold := make(chan struct{})
		first := true
		r.setGate(func() error {
			if !first {
				return nil
			}
			first = false
			<-hold
			// The remaining entries of the previous leader are committed with it.
			r.mu.Lock()
			r.term = 2
			r.mu.Unlock()
			if _, err := r.commitEntry(fsm.SealEntry(fsm.AppendEntryHeader(nil), 2, theirs, 0, fsm.Check{}, 0)); err != nil {
				return err
			}
			r.mu.Lock()
			r.term = 3
			r.mu.Unlock()
			return nil
		})
		r.start()
		time.Sleep(clock.Interval) // short enough to be counted completely
		r.Inbox.putCommand(&api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: api.Second})
		close(hold)
		synctest.Wait()
		_ = r.end()
		got := r.committed()
		if len(got) != 3 || got[2].Term != 3 || got[2].Now != theirs {
			t.Errorf("entries %+v; want the first of this term stamped %d, where the other left off", got, theirs)
		}
	})
}

// A cluster has been idle for an hour, so its last entry is an hour old. A lock with a minute left
// must not gain an hour because the leader fails. But if another clock has stamped an entry since,
// even in the same term, the sessions that it renewed must not lose that hour.
func TestTakeoverContinuesTheClock(t *testing.T) {
	const last, heard = api.Instant(60 * api.Second), api.Instant(3660 * api.Second)
	for _, c := range []struct {
		what string
		of   api.Index // the reading's
		want api.Instant
	}{
		{"the clock of the last entry", 1, heard},
		{"an earlier clock", 0, last},
	} {
		t.Run(c.what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newTestProposer(t, clustertest.Clock())
				r.heard, r.term = clock.Reading{Index: c.of, Time: heard}, 2
				r.machine.SetProposing(true)
				if _, err := r.commitEntry(fsm.SealEntry(fsm.AppendEntryHeader(nil), 2, last, 0, fsm.Check{}, 0)); err != nil {
					t.Fatal(err)
				}
				r.term = 3
				r.start()
				r.Inbox.putCommand(&api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: api.Second})
				synctest.Wait()
				_ = r.end()
				if got := r.committed(); len(got) != 3 || got[2].Now != c.want {
					t.Errorf("entries %+v; want the first of this term stamped %d", got, c.want)
				}
			})
		})
	}
}

// An idle leader neither reads the clocks nor writes. A busy one reads them once a second, and the
// first entry after a pause already has the new floor.
//
//fault:floor-not-renewed
func TestFloorIsRenewedByEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, calls := newTestProposer(t, clustertest.Clock()), api.Token(0)
		r.Floor = func() api.Token {
			calls++
			return calls
		}
		r.start()
		for i, pause := range []time.Duration{0, time.Second, time.Millisecond, time.Second, time.Hour, 0} {
			time.Sleep(pause)
			r.Inbox.putCommand(&api.Command{Op: api.OpRead, Nonce: api.Nonce{Lo: uint64(i + 1)}})
			synctest.Wait()
		}
		assert.ErrorIs(t, r.end(), errDeposed)
		entries := r.committed()
		floors := []api.Token{entries[0].Commands[0].Floor}
		for _, e := range entries[1:] {
			floors = append(floors, e.Floor)
		}
		if want := []api.Token{1, 1, 1, 2, 2, 3, 3}; !slices.Equal(floors, want) || calls != 3 {
			t.Errorf("the floors are %v after %d calls, want %v after 3", floors, calls, want)
		}
	})
}
