package overview

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/display"
)

// isStandby reports whether a wait looks like an election's standby, which waits for as long as the
// leader lives and so is no problem. An election is an ordinary mutex to the state machine, so
// this is a guess from how the client libraries campaign.
//
// lockd run and etcd's clients elect with plain locks. Their standbys cannot be told from waiters
// behind a hung holder, and are reported.
func (w *longWait) isStandby() bool {
	return w.isCampaign() && w.isBehindLeader()
}

// isCampaign reports whether a connected candidate waits for only this mutex, without a timeout.
func (w *longWait) isCampaign() bool {
	return w.Patient && !w.Waiter.Disconnected && isCandidate(display.OfWaiter(&w.Waiter))
}

// isBehindLeader reports whether the obstacle is another candidate's exclusive hold.
func (w *longWait) isBehindLeader() bool {
	return w.Holder != nil && w.Holder.Mode == api.Exclusive && isCandidate(w.Holder)
}

// isCandidate reports whether a session's application has chosen the owner. An election puts the
// candidate's name there, whereas a plain lock's owner is generated, or is a note for operators.
func isCandidate(h *api.HolderView) bool {
	_, isNote := admin.NoteOf(h)
	isGenerated := admin.ShownOwner(h.Owner) == ""
	return h.Session != api.ReservedSession && !isNote && !isGenerated
}
