package session

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// runResumed is run for a resumed session.
func (s *Session) runResumed(ctx context.Context, nonce api.Nonce, done chan<- resumeResult) {
	stop := context.AfterFunc(ctx, func() { s.end(errResumeCanceled) })
	found, err := s.takeOver(nonce)
	if !stop() || err != nil {
		s.end(cmp.Or(err, errResumeCanceled))
		err = s.cause()
		done <- resumeResult{err: err}
		return
	}
	s.client.record(record{session: s.id, secret: s.secret})
	close(s.opened)
	s.client.config.Logger.Info("session resumed", "session", s.currentID(), "incarnation", s.incarnation,
		"grants", len(found.Grants), "waits", len(found.Waits))
	done <- resumeResult{resumed: found}
	s.beginRenewals()
}

// takeOver increments the incarnation, which fences the earlier process, and reads what the session
// holds and waits for.
//
// It reads the waits before the grants. With the earlier process fenced, the only possible change
// in between is that a wait is granted, and then it appears in both. A wait that is granted later
// is known, and produces an event that is redelivered until it is acknowledged.
func (s *Session) takeOver(nonce api.Nonce) (*Resumed, error) {
	c := api.Command{Op: api.OpResume, Session: s.id, Secret: s.secret, Nonce: nonce}
	sent := s.now()
	r, err := s.doHedged(s.ctx, &c)
	if err == nil {
		err = backend.ErrorOf(r)
	}
	if err != nil {
		return nil, err
	}
	var left api.SessionView
	if err := s.readContents(&left); err != nil {
		return nil, err
	}
	s.mu.Lock()
	s.incarnation, s.life = r.Incarnation, time.Duration(left.TTL)
	if s.client.capabilities.Expiry {
		s.ttl = s.life
	}
	s.lease.margin = marginOf(s.ttl)
	s.window, s.seen = newWindow(r.NextSeq()), left.Seen
	s.credit(sent, s.now(), &r)
	grants, waits := s.adopt(&left)
	s.unlock()
	if err := s.follow(); err != nil {
		return nil, err
	}
	if err := s.refresh(); err != nil {
		return nil, err
	}
	s.awaitDeadlines(grants)
	return s.confirmGrants(grants, waits), nil
}

// adopt adds the grants and waits that were read to the session. Their options stay in force in the
// state machine, and no acquire is ever sent from what is rebuilt here. mu must be held.
func (s *Session) adopt(left *api.SessionView) (grants []*Grant, waits []*Waiting) {
	granted := make(map[api.Seq]bool)
	depth := make(map[holdKey]uint32)
	for i := range left.Grants {
		v := &left.Grants[i]
		if len(v.Names) == 0 {
			continue // a newer state machine might have such grants
		}
		first := v.Names[0]
		at := holdKey{first.Name, v.Owner}
		depth[at]++
		if first.Kind == api.KindSemaphore {
			depth[at] = 1
		}
		g := s.allocGrant(v.Grant, first.LockSpec, first.Token, v.Since, v.Until)
		g.owner = v.Owner
		g.rest = v.Names[1:]
		g.count = depth[at]
		if run := v.Run; run.Job != "" {
			g.run = &jobRun{
				name: run.Job, token: run.Token, slot: api.Slot{At: run.Slot}, began: s.now() - time.Duration(run.Running),
			}
		}
		s.grants[g.id] = g
		grants, granted[v.Seq] = append(grants, g), true
	}
	for i := range left.Waits {
		v := &left.Waits[i]
		if granted[v.Seq] {
			continue
		}
		a := &pendingAcquire{resumed: true, queued: true, cmd: api.Command{
			Op: api.OpAcquire, Session: s.id, Seq: v.Seq, Specs: v.Specs, Owner: v.Owner, MaxHold: v.MaxHold, MinHold: v.MinHold,
			Need: v.Need, Converts: v.Converts,
		}}
		if v.Job != "" {
			a.cmd.Job = &api.JobReport{Name: v.Job}
		}
		s.acquires[v.Seq] = a
		waits = append(waits, &Waiting{session: s, acquire: a})
	}
	return grants, waits
}

// A holdKey identifies a hold, which can have several grants.
type holdKey struct{ name, owner string }

// refresh renews the session if its local lease expired while its contents were being read. Nothing
// else renews it yet.
func (s *Session) refresh() error {
	for {
		s.mu.Lock()
		now := s.now()
		enough := now < s.lease.sessionUntil()
		var c api.Command
		if !enough {
			s.renewals.last++
			c = api.Command{Op: api.OpRenew, Session: s.id, Incarnation: s.incarnation, Seq: s.renewals.last, Seen: s.seen}
		}
		s.unlock()
		if enough {
			return nil
		}
		r, err := s.do(s.ctx, &c, retryAlways)
		if err != nil {
			return err
		}
		s.mu.Lock()
		s.credit(now, s.now(), &r)
		s.unlock()
		s.endIfGone(&r)
		if err := s.cause(); err != nil {
			return err
		}
	}
}

// confirmGrants returns the valid grants to the application and releases the others.
func (s *Session) confirmGrants(grants []*Grant, waits []*Waiting) *Resumed {
	s.mu.Lock()
	defer s.unlock()
	now := s.now()
	found := &Resumed{}
	for _, w := range waits {
		if w.acquire.cmd.Converts == 0 {
			found.Waits = append(found.Waits, w)
		} else {
			s.forget(w.acquire) // the conversion's caller is gone, but its grant remains
			if g := s.grants[w.acquire.cmd.Converts]; g != nil {
				g.upgradeAbandoned(w.acquire)
			}
		}
	}
	for _, g := range grants {
		switch {
		case g.cause != nil: // lost in the meantime
		case s.hold(g, now):
			found.Grants = append(found.Grants, g)
		default:
			s.finish(g, fmt.Errorf("%w: its max hold expired before the session was resumed", backend.ErrLost))
			s.releaseLater(backgroundRelease{grant: g.id, used: true})
		}
	}
	s.resumed = Resumed{slices.Clone(found.Grants), slices.Clone(found.Waits)}
	return found
}
