package leader

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/fsm/api"
)

// A leader that gets the CPU for only a tenth of each second stays the leader, because its pauses
// are shorter than two heartbeat timeouts. Renewals wait in its socket buffers meanwhile. Sessions
// with a TTL of half a second must survive that, whether the leader first stamps an entry or first
// notices a deadline.
func TestSessionsSurviveAStarvedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n, seconds = 20, 30
		var paused time.Duration
		born := time.Now()
		r := newTestProposer(t, func() time.Duration { return time.Since(born) + paused })
		r.start()
		r.openSessions(n, api.TTLMin)
		for second := range seconds {
			time.Sleep(2 * clock.Interval)
			synctest.Wait()
			r.clockMu.Lock() // keeps the clock from advancing
			paused += 18 * clock.Interval
			r.clockMu.Unlock()
			if second%2 == 0 {
				time.Sleep(clock.Interval) // the clock advances before the renewals are read
			}
			for i := range n {
				r.Inbox.putCommand(clustertest.Renewal(api.SessionID(i+1), api.Seq(second+1)))
			}
			synctest.Wait()
			for i := range n {
				if !r.sessionExists(api.SessionID(i + 1)) {
					t.Fatalf("session %d died in second %d", i+1, second)
				}
			}
		}
		if got, least := r.uncounted(), time.Duration(seconds)*16*clock.Interval; got < least {
			t.Errorf("%v uncounted, want at least %v", got, least)
		}
		_ = r.end()
	})
}
