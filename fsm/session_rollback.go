package fsm

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// If all nodes start from old copies of their disks, a session can be open in the state while its
// client remembers a later history. The nodes cannot tell that from an outage, but the client has
// proof: the machine time of the latest result that it has received (Command.Observed).
//
// # Safety
//
// Invariant: a session that is behind its client is not renewed, so its grants end one TTL later,
// after the client has given them up.
//
// Assumptions:
//
//   - The client presents that time whenever it reconnects. Enforced by sendAttach in
//     lockapi/remote, and by the packages in clients.
//   - The check precedes the renewal. Enforced by [State.sender], which [State.renewSender] calls.
//   - The client has a session of lockd's own, unlike an etcd client. Left to the user: "If all
//     disks are lost" in docs/reference/disasters.md.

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
