package session

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/lockd-io/lockd/fsm"
)

const (
	// renewShare: a session renews after this share of its TTL, so that two
	// renewals may fail.
	renewShare = 3
	// renewJitter: renewals are moved randomly by up to one part in renewJitter, so that
	// clients which started together do not renew together.
	renewJitter = 10
	// renewTogether: renewals of one process are sent at multiples of this part of the TTL,
	// so that those of many sessions share a message.
	renewTogether = 40
	// missedAfter: a session that has missed events renews again after this time, since
	// each renewal repeats only some of them.
	missedAfter = 100 * time.Millisecond
)

// renewals is the state of a session's renewals, including those by attaching.
type renewals struct {
	last     fsm.Seq       // number of the last
	sent     time.Duration // when the last renewal was first sent
	underWay int
	wanted   bool // send one soon
	// told is the number of the session's last event, from the answer to a renewal. If the
	// last events were lost, there is no gap that would show it.
	told fsm.EventID

	nextCheck time.Duration // when renewUntilEnd looks again for grants that end

	ctx  context.Context // of those in flight
	stop func()          // cancels ctx; nil while there is none
}

// renewAt is when to renew after a renewal at now.
func renewAt(now, ttl time.Duration) time.Duration {
	d := ttl / renewShare
	at := now + d - d/renewJitter + rand.N(2*d/renewJitter)
	return at - at%(ttl/renewTogether)
}

// wantRenewal asks for a new renewal. If one was sent recently, its answer is awaited first.
func (s *Session) wantRenewal() {
	s.mu.Lock()
	s.renewals.wanted = true
	s.unlock()
	s.wakeRenewals()
}

// wakeRenewals wakes renewUntilEnd.
func (s *Session) wakeRenewals() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// renewUntilEnd runs until the session ends: it renews the session, warns, and ends lapsed grants.
func (s *Session) renewUntilEnd() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	next := renewAt(s.now(), s.life)
	for {
		s.mu.Lock()
		now := s.now()
		s.lapse(now)
		s.watch(now)
		if s.renewals.told > s.seen && s.renewals.underWay == 0 {
			next = min(next, s.renewals.sent+missedAfter)
		}
		busy := s.renewals.underWay > 0 && now-s.renewals.sent < s.ttl/doubtShare
		// Lapsed grants are released before any other command of the session. The
		// release renews it.
		if s.lapsed == 0 && (now >= next || s.renewals.wanted && !busy) {
			s.startRenewal(now)
			next = renewAt(now, s.life)
		}
		nap := s.life / doubtShare // timers may stop while the machine sleeps
		if len(s.maxHolds)+s.guards.Len() > 0 {
			nap = min(nap, s.ttl/doubtShare)
		}
		if s.lapsed == 0 {
			nap = min(nap, next-now)
		}
		if until, any := s.nextLapse(); any {
			nap = min(nap, until-now)
		}
		if at, any := s.warnAt(); any {
			nap = min(nap, at-now)
		}
		s.renewals.nextCheck = now + nap
		s.unlock()
		timer.Reset(max(nap, 0))
		select {
		case <-timer.C:
		case <-s.wake:
		case <-s.ctx.Done():
			return
		}
	}
}

func (s *Session) startRenewal(now time.Duration) {
	s.renewals.last++
	s.renewals.sent = now
	s.renewals.underWay++
	s.renewals.wanted = false
	if s.renewals.stop == nil {
		s.renewals.ctx, s.renewals.stop = context.WithCancel(s.ctx)
	}
	ctx := s.renewals.ctx
	c := fsm.Command{
		Op: fsm.OpRenew, Session: s.id, Incarnation: s.incarnation,
		Seq: s.renewals.last, Mark: s.window.mark, Seen: s.seen,
	}
	s.spawn(func() { s.renew(ctx, &c, now) })
}

// renew sends one renewal until it is answered. The belief counts from the time at which it
// was first sent, so after a TTL the answer would be useless.
func (s *Session) renew(ctx context.Context, c *fsm.Command, sent time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, s.ttl)
	r, err := s.doHedged(ctx, c)
	cancel()
	s.mu.Lock()
	s.renewals.underWay--
	if err == nil {
		s.credit(sent, s.now(), r)
		s.renewals.told = max(s.renewals.told, fsm.EventID(r.Value))
	}
	again := s.renewals.wanted || s.renewals.told > s.seen
	s.unlock()
	if err == nil {
		s.endIfGone(r)
	}
	if again {
		s.wakeRenewals()
	}
}
