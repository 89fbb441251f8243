package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// Below api.LevelParks, a detached lock is a manual hold (manual.go) whose credential is the
// ticket. A worker resumes it as its guest, and only a release with Command.Frees ends both. Such a
// host keeps these rules in a state of a higher level, until its next resume: see State.presented.
//
// Unlike other guests, a resume never waits, not even for its own owner. No other writer can
// replace a host that has a guest (State.checkWrite), and no Redis key passes for one
// (grant.isDetached).

// detachToHost executes OpDetach below api.LevelParks.
func (s *State) detachToHost(ss *session, c *api.Command) api.Result {
	g, status := s.grantOfCommand(ss, c)
	if status != 0 {
		return api.Result{Status: status}
	}
	hash, name := presentedKeyHash(c), g.name
	if hash == "" {
		return api.Result{Status: api.StatusInvalid}
	}
	if name != c.Specs[0].Name || g.mode != api.Exclusive || g.depth() != 1 || len(s.namesOf(g.session, g.id)) != 1 ||
		!s.isDetachable(g) {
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
	if previous := s.valueHoldOf(name); previous != nil {
		s.endValue(previous, r.holder)
	}
	return s.grantAll([]api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}}, &r, 0)
}

// resumeAsGuest executes an acquire with Command.Resume below api.LevelParks.
func (s *State) resumeAsGuest(r *request, c *api.Command) api.Result {
	host := s.hostOf(c.Specs[0].Name, r.keyHash)
	if host == nil {
		return api.Refused(api.StatusNotHeld, 0)
	}
	if s.hasGuest(host.name) {
		return api.Refused(api.StatusBusy, 0)
	}
	s.confirmManualHold(host)
	return s.grantAll(c.Specs, r, 0)
}

// hostOf returns a name's host if that was detached with this key, or nil.
func (s *State) hostOf(name, hash string) *grant {
	if host := s.valueHoldOf(name); host.isDetached() && host.ticketHash() == hash {
		return host
	}
	return nil
}

// endHost ends the detached host of a name, if it has one.
func (s *State) endHost(name string) {
	if host := s.valueHoldOf(name); host.isDetached() {
		s.endGrant(host, api.StatusOK)
	}
}

// isDetached reports whether a grant is a detached host, and false for nil. A Redis client can
// write the same value, but its key has no nonce.
func (g *grant) isDetached() bool {
	return g != nil && g.kind == holderValue && g.key != api.Nonce{} && g.ticketHash() != ""
}

func (g *grant) ticketHash() string { return api.ParseDetached(g.owner).KeyHash }
