package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A web request takes a lock, and a queue's worker finishes the job. OpDetach replaces the
// request's grant by a detached hold: a manual hold (manual.go) whose credential is a ticket. The
// worker resumes it, and so becomes its guest, with a session and a token of its own.
//
// A resume does not consume the hold. If it did, a worker that crashed would free the lock with the
// job half done. Only a release with Command.Frees ends both, so a redelivery can resume after any
// other end of the guest.
//
// Unlike other guests, a resume never waits, not even for its own owner. The duplicate of a message
// would become an ordinary waiter when the first worker freed the hold, and do the job again.
//
// # Safety
//
// Invariant: from a detach until its hold ends, the name is never free, and at most one grant has
// resumed it (I1, I2).
//
// Assumptions:
//
//   - No waiter is served between the end of the grant and the hold that replaces it. Enforced by
//     [State.runAll], which hands locks over only after a command.
//   - A hold beside a resumed grant is the one that it resumed. Enforced by [State.detach], and for
//     other writers by [State.checkWrite].
//   - No Redis key passes for a detached hold. Enforced by [grant.isDetached].
//   - A client that never learns the result withdraws the detach, as for a manual hold.
//     Otherwise the hold lasts until it expires, which [api.Command.Validate] requires it to.

// detach executes OpDetach. After a refusal, the grant is unchanged.
func (s *State) detach(ss *session, c *api.Command) api.Result {
	g, status := s.grantOfCommand(ss, c)
	if status != 0 {
		return api.Result{Status: status}
	}
	hash, name := presentedKeyHash(c), g.name
	if hash == "" {
		return api.Result{Status: api.StatusInvalid}
	}
	if name != c.Specs[0].Name || !s.isDetachable(g) {
		return api.Result{Status: api.StatusModeConflict}
	}
	value := api.DetachedValue(hash, ss.label, g.owner)
	if refusal := s.checkAddedValues(ss.identity.Title(), addedValues{size: len(value)}); refusal.Status != 0 {
		return refusal
	}
	r := request{
		holder: holder{api.ReservedSession, holderValue, value}, identity: ss.identity,
		key:    api.Nonce{Hi: codec.MixString(1, hash), Lo: uint64(g.id)}.Transient(),
		manual: &api.ManualHold{Value: value, TTL: c.MaxHold},
	}
	s.movePlaceholder(name, g.holder(), 0, r.holder)
	s.endGrant(g, api.StatusOK)
	//fault:old-ticket-survives false
	if previous := s.valueHoldOf(name); previous != nil {
		s.endValue(previous, r.holder)
	}
	return s.grantAll([]api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}}, &r, 0)
}

// isDetachable reports whether a grant is all that keeps one lock, apart from the hold that it has
// resumed. A min hold or a job's run could not continue in a detached hold.
func (s *State) isDetachable(g *grant) bool {
	host := s.valueHoldOf(g.name)
	return g.mode == api.Exclusive && g.depth() == 1 && len(s.namesOf(g.session, g.id)) == 1 &&
		g.keptUntil(api.StatusOK) <= s.now && !s.jobTable.IsRunning(g.id) && (host == nil || host.isDetached())
}

// resume executes an acquire with Command.Resume.
func (s *State) resume(r *request, c *api.Command) api.Result {
	name := c.Specs[0].Name
	host := s.valueHoldOf(name)
	//fault:any-ticket-resumes host.ticketHash() != r.keyHash -> false
	if !host.isDetached() || host.ticketHash() != r.keyHash {
		return api.Refused(api.StatusNotHeld, 0)
	}
	//fault:two-workers-resume false
	if s.hasGuest(name) {
		return api.Refused(api.StatusBusy, 0)
	}
	s.confirmManualHold(host)
	return s.grantAll(c.Specs, r, 0)
}

// free ends the detached hold of a name, if it has one.
func (s *State) free(name string) {
	if host := s.valueHoldOf(name); host.isDetached() {
		s.endGrant(host, api.StatusOK)
	}
}

// isDetached reports whether a grant is a detached hold, and false for nil. A Redis client can
// write the same value, but its key has no nonce.
func (g *grant) isDetached() bool {
	return g != nil && g.kind == holderValue && g.key != api.Nonce{} && g.ticketHash() != ""
}

func (g *grant) ticketHash() string { return api.ParseDetached(g.owner).KeyHash }
