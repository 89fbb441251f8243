package fsm

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// If all nodes start from old copies of their disks, a session can be open in the state while its
// client remembers a later history. Renewing it would keep alive a grant that the client has
// released, and the client would keep using a grant that the state has never heard of.
//
// The nodes cannot tell a rollback from an outage, but the client has proof: the machine time of
// the latest result that it has received. It presents that with each attach. A session that is
// behind its client is not renewed again, so its grants end one TTL later, after the client has
// given them up.

// isBehind reports whether the session has no record of a result that its client has observed.
// Every response renews the session, and so does the acknowledgment of an event. A later result
// must therefore be an event that is still here.
func (ss *session) isBehind(observed api.Instant) bool {
	if observed <= ss.deadline.Add(-ss.ttl) {
		return false
	}
	_, found := slices.BinarySearchFunc(ss.events, observed, func(e *event, at api.Instant) int {
		return cmp.Compare(e.result.At, at)
	})
	return !found
}
