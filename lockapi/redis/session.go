package redis

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/internal/machine"
	"github.com/lockd-io/lockd/lockapi/plumbing/lasting"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
)

// A session is this package's state for a state machine session.
//
// Its keys live for the TTL plus a quarter. A command gets a response only if the keys were renewed
// within that quarter, less a margin. A response extends the client's local lease by one TTL, so
// the keys outlive it.
type session struct {
	id    api.SessionID
	label string
	life  time.Duration // TTL of its keys: the session's TTL plus spare
	spare time.Duration
	claim lasting.Claim

	acquires map[api.Seq]*acquire
	finished []*acquire // acquires that no longer wait or hold anything
	holds    map[*localHold]struct{}

	renewed   time.Duration // the earliest renewal among holds
	returning int           // holds and queue positions whose release Redis has not confirmed

	// Every command of a stale session asks for a renewal, so their own backoff is not enough. Only
	// the renewal in flight uses these fields.
	failures int
	retryAt  time.Time
}

func newSession(id api.SessionID, c *api.Command) *session {
	ttl := time.Duration(c.TTL)
	return &session{
		id: id, label: c.Label, life: ttl + ttl/4, spare: ttl / 4, claim: lasting.Of(c, nil),
		acquires: make(map[api.Seq]*acquire), holds: make(map[*localHold]struct{}),
	}
}

// add adds a hold, whose key may have been set before the others were renewed.
func (s *session) add(h *localHold) {
	if len(s.holds) == 0 || h.renewed < s.renewed {
		s.renewed = h.renewed
	}
	s.holds[h] = struct{}{}
}

// Fresh reports whether all keys outlast a local lease that begins now.
func (s *session) Fresh(now time.Duration) bool {
	return len(s.holds) == 0 || machine.Outlasts(now-s.renewed, s.life, s.life-s.spare)
}

// lockFresh locks b.mu once the session's keys will live for another TTL, so that the state machine
// may renew the session now. On error, b.mu is not locked.
func (b *Backend) lockFresh(ctx context.Context, id api.SessionID) error {
	return machine.LockFresh(ctx, b.machine, b.sessions, id, b.renew)
}

// renew renews a session's holds. The client loses those that Redis has lost.
func (b *Backend) renew(s *session) error {
	if pause := time.Until(s.retryAt); pause > 0 {
		wait.For(b.ctx, nil, pause)
	}
	b.mu.Lock()
	holds := slices.Collect(maps.Keys(s.holds))
	b.mu.Unlock()
	sent := b.now()
	lost, err := b.masters.renew(b.ctx, holds, s.life)
	b.note(workRenew, err)
	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil || b.ctx.Err() != nil {
		s.retryAt = time.Now().Add(min(backoff(s.failures), s.spare/4))
		s.failures++
		return err
	}
	s.failures = 0
	for _, h := range holds {
		// A key might have expired on one server, and a delayed write might have set it on another.
		// So today's quorum does not prove that no other client has had one in between.
		//fault:redlock-revives-broken-hold false
		if len(b.masters) > 1 && b.now()-h.renewed >= s.life-lease.Margin(s.life) {
			lost = append(lost, h)
		}
		h.renewed = sent
	}
	s.renewed = sent
	for h := range s.holds {
		if h.renewed < s.renewed { // set in the meantime
			s.renewed = h.renewed
		}
	}
	if len(lost) > 0 {
		b.lose(s, lost)
		b.flush()
	}
	return nil
}

// lose ends the grants that depend on holds whose keys are lost. Their holders might be in the
// middle of a step, so the keys that remain, of other names or on other servers, stay locked as for
// a MinHold until the local lease has ended.
func (b *Backend) lose(s *session, lost []*localHold) {
	gone := make(map[*localHold]bool)
	for _, h := range lost {
		gone[h] = true
	}
	for _, a := range s.acquires {
		switch {
		case !slices.ContainsFunc(a.entered, func(h *localHold) bool { return gone[h] }):
		case a.grant != 0:
			a.lost = true
			//fault:redis-frees-lost-hold skip
			a.least = max(a.least, b.now()+s.life)
			b.machine.State.Lose(s.id, a.grant)
		default: // not yet granted by the state machine; it retries if it may wait
			a.refuse(0, api.Result{Status: api.StatusBusy})
			b.leave(a)
		}
	}
	for b.machine.Due() { // end them all before one is extended or reentered
		b.apply()
	}
}

func (a *acquire) isOver() bool { return isClosed(a.over) }

// finish records that a no longer waits or holds anything. b.mu is held.
func (b *Backend) finish(a *acquire) {
	if a.isOver() {
		return
	}
	close(a.over)
	if a.position.id != "" {
		b.withdrawn.Add(a.session.id, a.seq)
	}
	b.leaveQueue(a)
	a.session.finished = append(a.session.finished, a)
}

// drop forgets an acquire, unless a retry has replaced it.
func (b *Backend) drop(a *acquire) {
	if b.gates[a.gate[0].Name] == a {
		delete(b.gates, a.gate[0].Name)
	}
	delete(b.grants, a.grant)
	if a.session.acquires[a.seq] == a {
		delete(a.session.acquires, a.seq)
	}
}

// prune forgets the acquires that the client acknowledges with c.
func (b *Backend) prune(c *api.Command) {
	s := b.sessions[c.Session]
	if s == nil || len(s.finished) == 0 {
		return
	}
	s.finished = slices.DeleteFunc(s.finished, func(a *acquire) bool {
		done := a.last < c.Mark && a.event <= c.Seen
		if done {
			b.drop(a)
		}
		return done
	})
}

// forget forgets a session that has ended.
func (b *Backend) forget(id api.SessionID) {
	if s := b.sessions[id]; s != nil {
		for _, a := range s.acquires {
			b.drop(a)
		}
		delete(b.sessions, id)
	}
}
