package lease

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// A renewal extends the cache's lease only once the events before it have arrived.
//
//fault:missed-recall-extends-lease
//fault:any-event-raises-basis
func TestCacheAwaitsEvents(t *testing.T) {
	l, cache := newLease(time.Hour), new(Cache)
	credit(l, 100*s, s)
	cache.Admit(l, api.Instant(s), 0)
	renewal := api.Renewed(0, 2)
	renewal.At = api.Instant(3 * s)
	l.Credit(102*s, &renewal)
	cache.Renewed(&renewal, 0)
	for seen, want := range []time.Duration{100 * s, 100 * s, 102 * s} {
		cache.Seen(api.EventID(seen))
		if from := cache.Deadline(l) - CacheTerm; from != want {
			t.Errorf("after %d of 2 events, the lease counts from %v, want %v", seen, from, want)
		}
	}
}

// Grants arrive in any order, and each might have been recalled as soon as it was granted. So the
// lease counts from the oldest grant in the cache.
//
//fault:grant-before-basis-cached
//fault:new-grant-raises-basis
//fault:empty-cache-keeps-deadline
func TestCacheCountsFromItsOldestGrant(t *testing.T) {
	l, cache := newLease(time.Hour), new(Cache)
	credit(l, 104*s, 4*s)
	require.True(t, cache.Admit(l, api.Instant(3*s), 0), "the first grant was refused")
	require.True(t, cache.Admit(l, api.Instant(4*s), 0), "a later grant was refused")
	require.Equal(t, 103*s+CacheTerm, cache.Deadline(l))
	require.False(t, cache.Admit(l, api.Instant(s), 0), "a grant from before the basis was cached")

	cache.Remove(1)
	cache.Remove(2)
	require.True(t, cache.Admit(l, api.Instant(s), 0), "an empty cache has refused a grant")
	require.Equal(t, 101*s+CacheTerm, cache.Deadline(l))
}
