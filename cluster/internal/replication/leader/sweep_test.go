package leader

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// Five thousand sessions expire at the same moment. Each entry ends a thousand of them, and the
// next follows immediately.
func TestManySessionsExpireTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 5*fsm.SweepMax + 1
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		r.openSessions(n, api.Second)
		before := len(r.committed())
		var ended []int
		var at []time.Duration
		begun := time.Now()
		r.setGate(func() error {
			sessions := r.machine.Counts().Sessions // after the previous entry; nothing is applied meanwhile
			ended, at = append(ended, n-sessions), append(at, time.Since(begun))
			return nil
		})
		time.Sleep(time.Second + 2*sweepEvery)
		synctest.Wait()
		got := r.committed()[before:]
		if len(got) != 6 {
			t.Fatalf("%d entries for %d deaths; want 6", len(got), n)
		}
		for i, e := range got {
			if len(e.Commands) != 0 {
				t.Errorf("entry %d has commands: %+v", i, e.Commands)
			}
			if want := i * fsm.SweepMax; ended[i] != want {
				t.Errorf("%d dead before entry %d, want %d", ended[i], i, want)
			}
			if at[i] != at[0] {
				t.Errorf("entry %d came %v after the first", i, at[i]-at[0])
			}
		}
		if sessions := r.machine.Counts().Sessions; sessions != 0 {
			t.Errorf("%d sessions live", sessions)
		}
		_ = r.end()
	})
}

// A thousand waits end in different milliseconds: there is an entry every 20 ms, not one for each.
func TestManyDeadlinesOneByOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		r.openSessions(2, 60*api.Second)
		ask := func(id api.SessionID, seq api.Seq, wait api.Duration) {
			r.Inbox.putCommand(&api.Command{
				Op: api.OpAcquire, Session: id, Seq: seq, Mark: 1, Wait: wait, Owner: strconv.Itoa(int(seq)),
				Specs: []api.LockSpec{{Name: "n", Kind: api.KindLock, Mode: api.Exclusive}},
			})
		}
		ask(1, 1, 0)
		synctest.Wait()
		for i := range 1000 {
			ask(2, api.Seq(i+1), api.Second+api.Duration(i)*api.Millisecond)
		}
		synctest.Wait()
		if waits := r.machine.Counts().Waiters; waits != 1000 {
			t.Fatalf("%d waits", waits)
		}
		before := len(r.committed())
		time.Sleep(2*time.Second + 2*sweepEvery)
		synctest.Wait()
		if n := len(r.committed()) - before; n < 40 || n > 52 {
			t.Errorf("%d entries for 1,000 deadlines in a second, want about 50", n)
		}
		if waits := r.machine.Counts().Waiters; waits != 0 {
			t.Errorf("%d waits left", waits)
		}
		_ = r.end()
	})
}

// That limit applies only to empty entries. A command is proposed immediately, and its entry also
// processes due expiries.
func TestDeadlinesExpireWithOtherEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		for i := range 10 {
			r.Inbox.putCommand(&api.Command{
				Op: api.OpOpen, Nonce: api.Nonce{Hi: 1, Lo: uint64(i)}, TTL: api.Second + api.Duration(i)*api.Millisecond,
			})
		}
		synctest.Wait()
		time.Sleep(time.Second) // the first deadline has passed, and an entry was proposed for it
		synctest.Wait()
		before := len(r.committed())
		time.Sleep(5 * time.Millisecond)
		r.Inbox.putCommand(&api.Command{Op: api.OpRead, Nonce: api.Nonce{Hi: 2}})
		synctest.Wait()
		if n := len(r.committed()) - before; n != 1 {
			t.Errorf("%d entries, want the read's", n)
		}
		for i := range 10 {
			if dead := i <= 5; r.sessionExists(api.SessionID(i+1)) == dead {
				t.Errorf("session %d is dead: %v", i+1, !dead)
			}
		}
		_ = r.end()
	})
}

// Ten thousand idle sessions renew, and their renewals share entries.
func TestRenewalsShareEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 10_000
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		r.openSessions(n, 10*api.Second)
		before, begun := len(r.committed()), time.Now()
		for round := range 3 {
			for i := range n {
				r.Inbox.putCommand(clustertest.Renewal(api.SessionID(i+1), api.Seq(round+1)))
				if i%10 == 9 {
					time.Sleep(3333 * time.Microsecond) // 3.3 s for all
				}
			}
		}
		time.Sleep(batchDelayMax)
		synctest.Wait()
		most := int(time.Since(begun)/batchDelayMax) + 2
		if got := len(r.committed()) - before; got > most || got < most/2 {
			t.Errorf("%d entries for %d renewals, at most %d wanted", got, 3*n, most)
		}
		for i := range n {
			if !r.sessionExists(api.SessionID(i + 1)) {
				t.Fatalf("session %d died", i+1)
			}
		}
		_ = r.end()
	})
}
