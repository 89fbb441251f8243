package lease

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A renewal extends the cache's lease only once the events before it have arrived.
//
//fault:missed-recall-extends-lease
func TestCacheAwaitsEvents(t *testing.T) {
	l, cache := newLease(time.Hour), new(Cache)
	credit(l, 100*s, s)
	cache.Admit(l, api.Instant(s), 0)
	renewal := api.Result{Status: api.StatusOK, At: api.Instant(3 * s), Value: 2}
	l.Credit(102*s, &renewal)
	cache.Renewed(&renewal, 0)
	for seen, want := range []time.Duration{100 * s, 100 * s, 102 * s} {
		cache.Seen(api.EventID(seen))
		if from := cache.Deadline(l) - CacheTerm; from != want {
			t.Errorf("after %d of 2 events, the lease counts from %v, want %v", seen, from, want)
		}
	}
}
