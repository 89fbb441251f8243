package etcd

import (
	"errors"
	"maps"

	"github.com/lockd-io/lockd/fsm/api"
)

// s1 holds x, an operator deletes its key, and s2 in another process takes x. s1's state machine
// knows nothing of that before the next renewal, which short work never reaches. So it must not be
// the one to tell s1 that its release has succeeded.

// vouch executes a release or an extension. b.mu is held, and vouch unlocks it.
//
// # Safety
//
// Invariant: a release or an extension succeeds only if etcd, asked after the call began, had every
// key of its grant, or if an unanswered attempt of this release might have deleted them.
//
// Assumptions:
//
//   - A key that the command deletes has the outcome of that delete, and any other is read first.
//     Enforced by keysOf and deleteBatch.
//   - A deleted key does not return, so one that exists has existed since its grant. Enforced by
//     write and freeKey.
//   - A retry gets the first response. Enforced by Do while the call is in flight, and by
//     session.failed afterwards.
func (b *Backend) vouch(s *session, c *api.Command) (api.Result, error) {
	var keys []*queueKey
	remain := false
	if !c.Void && b.machine.State.Executes(c) { // no work relied on a void grant
		keys, remain = b.keysOf(s, c.Grant)
	}
	//fault:etcd-vouches-unread false
	if len(keys) > 0 && (remain || c.Op == api.OpExtend) {
		b.mu.Unlock()
		err := b.verifyKeys(s, keys)
		b.check(s, err)
		if err != nil && !errors.Is(err, errGone) {
			return api.Result{}, err
		}
		if err := b.lockFresh(b.ctx, s.id); err != nil {
			return api.Result{}, err
		}
		keys = nil // the state machine now knows what is missing
	}
	response := b.apply(nil, *c)
	b.conclude(c)
	b.mu.Lock()
	defer b.mu.Unlock()
	if response.Status != api.StatusOK {
		return response, nil
	}
	for _, p := range keys {
		//fault:etcd-vouches-for-missing-key false
		if p.deletion != api.StatusOK {
			s.fail(c, p.deletion)
		}
	}
	if status, failed := s.failed[c.Seq]; failed {
		response = api.Result{Status: status, Index: response.Index, At: response.At}
	}
	return response, nil
}

// keysOf returns the keys on which a session's grant depends, and whether some would remain after
// its release, because its owner has reentered. b.mu is held.
func (b *Backend) keysOf(s *session, grant api.GrantID) (keys []*queueKey, remain bool) {
	a := b.grants[grant]
	if a == nil || a.session != s {
		return nil, false
	}
	for _, w := range a.command.Specs {
		of := changedHold(&api.Change{Session: s.id, Owner: a.command.Owner, Name: w.Name, Mode: w.Mode, Grant: grant})
		h := b.holds[of]
		keys = append(keys, h.keys...)
		remain = remain || h.grants > 1
	}
	return keys, remain
}

// fail overrides the state machine's response to a release, until its client is done with it.
// b.mu is held.
func (s *session) fail(c *api.Command, status api.Status) {
	if s.failed == nil {
		s.failed = make(map[api.Seq]api.Status)
	}
	maps.DeleteFunc(s.failed, func(seq api.Seq, _ api.Status) bool { return seq < c.Mark })
	s.failed[c.Seq] = status
}
