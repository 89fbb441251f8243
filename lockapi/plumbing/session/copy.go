package session

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// errCopied ends a session that a copy of this process uses too: see endCopied in fsm/session.go.
// The client sends nothing further in it, because a withdrawal or a close could release the other
// copy's locks.
var errCopied = fmt.Errorf("%w: a copy of this process uses the same session", backend.ErrSessionGone)

// saltOf returns the salt of an acquire that is issued at now, for a backend with
// capability.Set.Copies. The acquire needs that clock reading anyway, so it costs nothing, unlike
// the kernel's random numbers. A generator in memory would be copied with the process.
func saltOf(now time.Duration) uint32 { return max(uint32(now), 1) } // 0 means no salt

// endIfCopied checks the response to a command whose seq this process has not settled. If the state
// machine considers it settled, or has another command with it, there is a second sender.
func (s *Session) endIfCopied(status api.Status) (ended bool) {
	if status != api.StatusOldSeq && status != api.StatusSeqReused {
		return false
	}
	s.end(errCopied)
	return true
}

// stopAwaitingResponse settles the seq of an acquire whose event has overtaken its response. Only
// the response shows that the event was not for a copy's acquire. mu must be held.
func (s *Session) stopAwaitingResponse(a *pendingAcquire) {
	a.awaitsResponse = false
	if a.isSettled() {
		s.settleSeq(a.cmd.Seq)
	}
}
