package membership

import (
	"fmt"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/fsm/api"
)

// catchUpStatus returns a zero Refusal if the member is caught up, and its progress otherwise.
func (m *Manager) catchUpStatus(id string) peers.Refusal {
	applied, alive := m.Server.Applied()[id]
	switch {
	case !alive:
		return peers.Refusal{Code: peers.RefusedUnavailable, Reason: fmt.Sprintf("waiting for node %s", id)}
	case !m.isCaughtUp(id):
		return peers.Refusal{
			Code: peers.RefusedUnavailable, Reason: fmt.Sprintf("node %s has %d of %d entries", id, applied, m.Applied()),
		}
	}
	return peers.Refusal{}
}

// isCaughtUp reports whether a member is in contact with this leader and has caught up with its
// log.
func (m *Manager) isCaughtUp(id string) bool {
	applied, alive := m.Server.Applied()[id]
	return alive && m.rounds.caughtUp(id, applied, m.Applied(), m.Now(), m.HeartbeatTimeout+stepInterval)
}

// catchUpRounds decides when a member has caught up, so that commits will not wait for it once it
// votes. A round ends when the member has applied every entry that existed at its start; the member
// is caught up after a short round (Ongaro's thesis, 4.2.1).
type catchUpRounds struct {
	mu    sync.Mutex              // guards began
	began map[string]catchUpRound // the current round, by member ID
}

type catchUpRound struct {
	target api.Index // the last entry at the start of the round
	at     time.Duration
}

// caughtUp reports whether a member that has applied the log up to applied is caught up with last.
func (r *catchUpRounds) caughtUp(id string, applied, last api.Index, now, short time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	current, runs := r.began[id]
	over := runs && applied >= current.target
	if applied >= last || over && now-current.at <= short {
		delete(r.began, id)
		return true
	}
	if over || !runs {
		if r.began == nil {
			r.began = make(map[string]catchUpRound)
		}
		r.began[id] = catchUpRound{last, now}
	}
	return false
}
