package fsm

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// etcd's Go client (3.7.1, deadlineLoop in client/v3/lease.go) looks for expired leases once a
// second. A partitioned holder therefore keeps working for up to a second after its TTL, and the
// lease must outlast that.
//
//fault:etcd-lease-grace-too-short
func TestEtcdLeaseOutlastsItsClient(t *testing.T) {
	s := New()
	play(t, s, "open a ttl=1h", "s1#1 keyspace grant 1 ttl=5")
	const end = api.Instant(6500 * api.Millisecond)
	for _, now := range []api.Instant{end - 1, end} {
		s.Apply(s.applied+1, s.term, &Entry{Term: s.term, Now: now})
		if _, leases := s.space.Sizes(); (leases == 1) != (now < end) {
			t.Errorf("%d leases at %d ns, want the lease to end 1.5 s after its TTL of 5 s", leases, now)
		}
	}
}
