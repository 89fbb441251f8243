package membership

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

// The leader has two measures of a member's progress, and reading either changes nothing. CaughtUp
// is steady, and suits decisions about roles. But it stays true for about a heartbeat timeout after
// a member's disk has hung. So a step that is about to depend on a voter also waits until that
// voter has stored the entries that were applied when the step began.

// storePause is how often a step or a transfer checks whether voters have stored those entries,
// which normally takes one fsync.
const storePause = 2 * time.Millisecond

// CaughtUp reports whether a member is in contact with this leader and at most about one heartbeat
// timeout behind it. The leader itself is caught up. The result is meaningful only on the leader,
// and can be false during the first moments of its term.
func (m *Manager) CaughtUp(id string) bool { return id == m.ID || m.Server.CaughtUp(id) }

// catchUpStatus returns a zero Refusal if the member is caught up, and its progress otherwise.
func (m *Manager) catchUpStatus(id string) peers.Refusal {
	if m.CaughtUp(id) {
		return peers.Refusal{}
	}
	reason := fmt.Sprintf("waiting for node %s", id)
	if applied, alive := m.Server.Applied()[id]; alive {
		reason = fmt.Sprintf("node %s has %d of %d entries", id, applied, m.Machine.AppliedIndex())
	}
	return peers.Refusal{Code: peers.RefusedUnavailable, Reason: reason}
}

// hasStored reports whether a live member has the log up to index on its disk.
func (m *Manager) hasStored(who member.Ref, index api.Index) bool {
	if who.ID == m.ID {
		return true
	}
	applied, alive := m.Server.Applied()[who.ID]
	return alive && (applied >= index || m.Transport.Stored(who.Server()) >= uint64(index))
}
