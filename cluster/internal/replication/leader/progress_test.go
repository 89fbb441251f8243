package leader

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/fsm/api"
)

// Reads confirm leadership by waiting for an entry, so none may count as applied too early.
func TestProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		commit := make(chan struct{})
		r.setGate(func() error { <-commit; return nil })
		var reads atomic.Int32
		for range 2 {
			go func() {
				if r.AwaitApplied(t.Context(), 2) {
					reads.Add(1)
				}
			}()
		}
		for i, c := range []struct {
			step     func()
			proposed int
			inFlight bool
			reads    int32
		}{
			{func() {}, 1, true, 0},
			{r.start, 1, true, 0},
			{func() { commit <- struct{}{} }, 1, false, 0},
			{func() { r.putReleases(1, 1) }, 2, true, 0},
			{func() { commit <- struct{}{} }, 2, false, 2},
		} {
			c.step()
			synctest.Wait()
			if r.Proposed() != c.proposed || r.InFlight() != c.inFlight || reads.Load() != c.reads {
				t.Errorf("step %d: %d proposed, in flight: %t, %d reads", i, r.Proposed(), r.InFlight(), reads.Load())
			}
		}
		_ = r.end()
	})
}

// A leader has a reading once its clock runs, and stalls only after a whole heartbeat timeout.
func TestReadingAndStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		synctest.Wait()
		if r.Reading().Time != 0 {
			t.Errorf("before any time has passed: %+v", r.Reading())
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if r.Reading() != (clock.Reading{Index: 1, Time: api.Instant(time.Second)}) || r.Term() != 3 {
			t.Errorf("after one second: %+v", r.Reading())
		}
		hold := make(chan struct{})
		r.setGate(func() error { <-hold; return nil })
		r.putReleases(1, 1)
		time.Sleep(r.HeartbeatTimeout)
		early := r.Stalled()
		time.Sleep(time.Nanosecond)
		if early || !r.Stalled() {
			t.Errorf("stalled at the timeout: %t, after it: %t", early, r.Stalled())
		}
		close(hold)
		_ = r.end()
	})
}

// Nothing expires while the leader is suspended, so no lock passes to a waiter.
func TestClockStandsStillWhileSuspended(t *testing.T) {
	now, suspended := time.Duration(0), false
	p := NewProposer(Options{Now: func() time.Duration { return now }, Suspended: func() bool { return suspended }})
	p.clock = clock.Start(clock.Takeover{}, clock.Reading{}, 0, time.Second)
	for i, want := range []time.Duration{clock.Interval, clock.Interval, 2 * clock.Interval} {
		now, suspended = now+clock.Interval, i == 1
		if got := time.Duration(p.machineTime()); got != want {
			t.Errorf("step %d: machine time is %v, want %v", i, got, want)
		}
	}
}
