package session

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// runResumed is live for a resumed session.
func (s *Session) runResumed(ctx context.Context, nonce fsm.Nonce, done chan<- resumeResult) {
	defer s.tasks.Wait()
	stop := context.AfterFunc(ctx, func() { s.end(errResumeCancelled) })
	found, err := s.takeOver(nonce)
	if !stop() || err != nil {
		s.end(cmp.Or(err, errResumeCancelled))
		err = s.cause()
		done <- resumeResult{err: err}
		return
	}
	s.client.record(record{session: s.id, secret: s.secret})
	close(s.opened)
	s.client.config.Logger.Info("session resumed", "session", s.number(), "incarnation", s.incarnation,
		"grants", len(found.Grants), "waits", len(found.Waits))
	done <- resumeResult{resumed: found}
	s.renewUntilEnd()
}

// takeOver raises the incarnation, which fences the earlier process, and reads what the
// session holds and waits for.
//
// It reads the waits first, then the grants. The only change in between can be that waits
// are granted, since the earlier process is fenced. So an acquire that is granted between
// the two is in both. For one that is granted later there is an event, which is repeated
// until it is acknowledged, and its wait is known.
func (s *Session) takeOver(nonce fsm.Nonce) (*Resumed, error) {
	c := fsm.Command{Op: fsm.OpResume, Session: s.id, Secret: s.secret, Nonce: nonce}
	sent := s.now()
	r, err := s.doHedged(s.ctx, &c)
	if err == nil {
		err = backend.ErrorOf(r)
	}
	if err != nil {
		return nil, err
	}
	var left fsm.SessionView
	if err := s.readContents(&left); err != nil {
		return nil, err
	}
	s.mu.Lock()
	if s.incarnation, s.life = r.Incarnation, time.Duration(left.TTL); s.client.capabilities.Expiry {
		s.ttl = s.life
	}
	s.belief.margin = marginOf(s.ttl)
	s.window, s.seen = newWindow(fsm.Seq(r.Value)), left.Seen
	s.credit(sent, s.now(), r)
	grants, waits := s.adopt(&left)
	s.unlock()
	if err := s.follow(); err != nil {
		return nil, err
	}
	if err := s.refresh(); err != nil {
		return nil, err
	}
	s.learnEnds(grants)
	return s.confirmGrants(grants, waits), nil
}

// adopt adds the grants and waits that were read to the session. mu is held.
func (s *Session) adopt(left *fsm.SessionView) (grants []*Grant, waits []*Waiting) {
	granted := make(map[fsm.Seq]bool)
	depth := make(map[holdOf]uint32)
	for i := range left.Grants {
		v := &left.Grants[i]
		if len(v.Names) == 0 {
			continue // a newer machine may have such grants
		}
		first := v.Names[0]
		at := holdOf{first.Name, v.Owner}
		if depth[at]++; first.Kind == fsm.KindSemaphore {
			depth[at] = 1
		}
		g := s.allocGrant(v.Grant, first.LockSpec, first.Token, v.Since, v.Until)
		g.owner, g.rest, g.count = v.Owner, v.Names[1:], depth[at]
		s.grants[g.id] = g
		grants, granted[v.Seq] = append(grants, g), true
	}
	for i := range left.Waits {
		v := &left.Waits[i]
		if granted[v.Seq] {
			continue
		}
		a := &acquiring{resumed: true, parked: true, cmd: fsm.Command{
			Op: fsm.OpAcquire, Session: s.id, Seq: v.Seq, Specs: v.Specs, Owner: v.Owner, MaxHold: v.MaxHold, MinHold: v.MinHold,
			Need: v.Need, Converts: v.Converts,
		}}
		s.acquires[v.Seq] = a
		waits = append(waits, &Waiting{session: s, acquiring: a})
	}
	return grants, waits
}

// A holdOf identifies the hold of a grant, which may be one of several.
type holdOf struct{ name, owner string }

// refresh renews the session if the client does not believe in it: reading its contents may
// have taken that long. Nothing else renews it yet.
func (s *Session) refresh() error {
	for {
		s.mu.Lock()
		now := s.now()
		enough := now < s.belief.sessionUntil()
		var c fsm.Command
		if !enough {
			s.renewals.last++
			c = fsm.Command{Op: fsm.OpRenew, Session: s.id, Incarnation: s.incarnation, Seq: s.renewals.last, Seen: s.seen}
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
		s.credit(now, s.now(), r)
		s.unlock()
		s.endIfGone(r)
		if err := s.cause(); err != nil {
			return err
		}
	}
}

// confirmGrants returns the valid grants for the application, and releases the others.
func (s *Session) confirmGrants(grants []*Grant, waits []*Waiting) *Resumed {
	s.mu.Lock()
	defer s.unlock()
	now := s.now()
	found := &Resumed{}
	for _, w := range waits {
		if w.acquiring.cmd.Converts == 0 {
			found.Waits = append(found.Waits, w)
		} else {
			s.forget(w.acquiring) // whoever wanted to convert a grant has gone; the grant is there
			if g := s.grants[w.acquiring.cmd.Converts]; g != nil {
				g.doubt(w.acquiring)
			}
		}
	}
	for _, g := range grants {
		switch {
		case g.cause != nil: // it was lost meanwhile
		case s.hold(g, now):
			found.Grants = append(found.Grants, g)
		default:
			s.finish(g, fmt.Errorf("%w: its max hold had passed before the session was resumed", backend.ErrLost))
			s.drop(drop{grant: g.id, had: true})
		}
	}
	return found
}
