package session

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

const (
	// renewDivisor: a session renews after 1/renewDivisor of its TTL, so it survives two failed
	// renewals.
	renewDivisor = 3
	// renewJitter: renewals are shifted randomly by up to one part in renewJitter, so that clients
	// that started together do not renew together.
	renewJitter = 10
	// renewTogether: renewals are aligned to multiples of TTL/renewTogether, so that a process's
	// sessions share one message.
	renewTogether = 40
	// missedAfter is how soon a session that has missed events renews again. Each renewal
	// redelivers only some of them.
	missedAfter = 100 * time.Millisecond
)

// renewals tracks a session's renewals, including those that an attach performs.
type renewals struct {
	last     api.Seq       // sequence number of the last renewal
	sent     time.Duration // when the last renewal was first sent
	inFlight int
	wanted   bool // send one soon
	// lastEvent is the ID of the session's last event, according to a renewal's response. If the
	// last events were lost, no gap would reveal it.
	lastEvent api.EventID

	nextCheck time.Duration // when renewUntilEnd next checks for expired grants

	ctx  context.Context // shared by the renewals in flight
	stop func()          // cancels ctx; nil while there is none
}

// renewAt returns when to renew next after a renewal at now.
func renewAt(now, ttl time.Duration) time.Duration {
	d := ttl / renewDivisor
	at := now + d - d/renewJitter + rand.N(2*d/renewJitter)
	return at - at%(ttl/renewTogether)
}

// wantRenewal requests a renewal. If one was sent recently, its response is awaited first.
func (s *Session) wantRenewal() {
	s.mu.Lock()
	s.renewals.wanted = true
	s.unlock()
	s.wakeRenewals()
}

func (s *Session) wakeRenewals() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// renewUntilEnd renews the session, sends warnings and expires grants until the session ends.
func (s *Session) renewUntilEnd() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	next := renewAt(s.now(), s.life)
	for {
		s.mu.Lock()
		now := s.now()
		s.expire(now)
		s.warnIfDue(now)
		s.keepRecalled(now)
		s.sweepCache(now)
		if len(s.cache.grants) > 0 {
			next = min(next, s.renewCacheAt())
		}
		if s.renewals.lastEvent > s.seen && s.renewals.inFlight == 0 {
			next = min(next, s.renewals.sent+missedAfter)
		}
		busy := s.renewals.inFlight > 0 && now-s.renewals.sent < s.ttl/hedgeDivisor
		// Expired grants are released before the session sends anything else. The release renews
		// it.
		if s.expired == 0 && (now >= next || s.renewals.wanted && !busy) {
			s.startRenewal(now)
			next = renewAt(now, s.life)
		}
		sleep := s.life / hedgeDivisor // timers can stop while the host sleeps
		if len(s.maxHolds)+s.guards.Len() > 0 {
			sleep = min(sleep, s.ttl/hedgeDivisor)
		}
		if s.expired == 0 {
			sleep = min(sleep, next-now)
		}
		if until, ok := s.nextExpiry(); ok {
			sleep = min(sleep, until-now)
		}
		if at, ok := s.cacheDueAt(); ok {
			sleep = min(sleep, at-now)
		}
		if at, ok := s.warnAt(); ok {
			sleep = min(sleep, at-now)
		}
		s.renewals.nextCheck = now + sleep
		s.unlock()
		timer.Reset(max(sleep, 0))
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
	s.renewals.inFlight++
	s.renewals.wanted = false
	if s.renewals.stop == nil {
		s.renewals.ctx, s.renewals.stop = context.WithCancel(s.ctx)
	}
	ctx := s.renewals.ctx
	c := api.Command{
		Op: api.OpRenew, Session: s.id, Incarnation: s.incarnation,
		Seq: s.renewals.last, Mark: s.window.mark, Seen: s.seen,
	}
	s.spawn(func() { s.renew(ctx, &c, now) })
}

// renew retries one renewal until there is a response. The lease counts from the first attempt, so
// a response after more than a TTL would be useless.
func (s *Session) renew(ctx context.Context, c *api.Command, sent time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, s.ttl)
	r, err := s.doHedged(ctx, c)
	cancel()
	s.mu.Lock()
	s.renewals.inFlight--
	if err == nil {
		s.credit(sent, s.now(), &r)
		s.renewals.lastEvent = max(s.renewals.lastEvent, r.LastEvent())
		if r.Status == api.StatusOK {
			s.renewedCache(&r)
		}
	}
	again := s.renewals.wanted || s.renewals.lastEvent > s.seen
	s.unlock()
	if err == nil {
		s.endIfGone(&r)
	}
	if again {
		s.wakeRenewals()
	}
}
