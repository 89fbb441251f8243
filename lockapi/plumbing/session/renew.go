package session

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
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

	begun     bool          // the session is open, so maintain runs
	next      time.Duration // when the next renewal is due
	nextCheck time.Duration // when maintain next checks for expired grants
	shared    bool          // a shared timer will call maintain
	started   *renewal      // in flight without a goroutine, or nil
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

// wakeRenewals makes maintain run soon. mu may be held.
func (s *Session) wakeRenewals() { s.timer.Reset(0) }

// beginRenewals makes maintain run until the session ends.
func (s *Session) beginRenewals() {
	s.mu.Lock()
	s.renewals.begun = true
	s.renewals.next = renewAt(s.now(), s.life)
	s.unlock()
	s.maintain()
}

// maintain renews the session, sends warnings and expires grants, and schedules its next call.
func (s *Session) maintain() {
	s.mu.Lock()
	defer s.unlockShared()
	if s.over != nil || !s.renewals.begun {
		return
	}
	now := s.now()
	s.expire(now)
	s.warnIfDue(now)
	s.hedgeIfDue(now)
	s.renewIfDue(now)
	s.renewals.nextCheck = s.maintainAt(now)
	if !s.shareTimer(now) {
		s.timer.Reset(s.renewals.nextCheck - now)
	}
}

// maintainAt returns when maintain must run next. mu must be held.
func (s *Session) maintainAt(now time.Duration) time.Duration {
	next := now + s.life/hedgeDivisor // timers can stop while the host sleeps
	if len(s.maxHolds) > 0 {
		next = min(next, now+s.ttl/hedgeDivisor)
	}
	//fault:sleep-delays-notice false
	if s.hasContexts {
		next = min(next, now+noticeInterval)
	}
	next = min(next, s.renewals.next)
	if at, ok := s.hedgeAt(); ok {
		next = min(next, at)
	}
	if at, ok := s.nextExpiry(); ok {
		next = min(next, at)
	}
	if at, ok := s.warnAt(); ok {
		next = min(next, at)
	}
	return next
}

// renewIfDue sends a renewal if one is due or was requested. mu must be held.
func (s *Session) renewIfDue(now time.Duration) {
	r := &s.renewals
	if s.lease.LastEvent() > s.seen && r.inFlight == 0 {
		r.next = min(r.next, r.sent+missedAfter)
	}
	busy := r.inFlight > 0 && now-r.sent < s.ttl/hedgeDivisor
	if now >= r.next || r.wanted && !busy {
		s.startRenewal(now)
		r.next = renewAt(now, s.life)
	}
}

func (s *Session) startRenewal(now time.Duration) {
	s.renewals.last++
	s.renewals.sent = now
	s.renewals.inFlight++
	s.renewals.wanted = false
	r := &renewal{seq: s.renewals.last, mark: s.window.mark, seen: s.seen, sent: now}
	if !s.tryStart(r) {
		s.retryRenewal(r, nil)
	}
}

// retryRenewal sends r in the background until there is a response. failure is the error of an
// earlier attempt, or nil. mu must be held.
func (s *Session) retryRenewal(r *renewal, failure error) {
	s.spawn(func() { s.renew(r, failure) })
}

// renew is retryRenewal's goroutine. The lease counts from the first attempt, so a response after
// more than a TTL would be useless.
func (s *Session) renew(r *renewal, failure error) {
	ctx, cancel := context.WithTimeout(s.ctx, r.sent+s.ttl-s.now())
	c := s.renewalCommand(r)
	if failure != nil && !endsSessionError(failure) {
		wait.For(ctx, nil, s.retryDelay(&c, failure, 0))
	}
	result, err := s.doHedged(ctx, &c)
	cancel()
	if r.withdraw != nil {
		r.withdraw()
	}
	s.mu.Lock()
	if err == nil {
		s.creditRenewal(r, &result)
	}
	s.finishRenewal()
	s.unlock()
	if err == nil {
		s.endIfGone(&result)
	}
}

// creditRenewal handles a response to r, of which there can be several. mu must be held.
func (s *Session) creditRenewal(r *renewal, result *api.Result) {
	s.credit(r.sent, s.now(), result)
	if result.Status == api.StatusOK {
		s.lease.Renewed(r.sent, result)
		s.reviveIfProven()
	}
}

// finishRenewal records that a renewal is no longer in flight. mu must be held.
func (s *Session) finishRenewal() {
	s.renewals.inFlight--
	if s.renewals.wanted || s.lease.LastEvent() > s.seen {
		s.wakeRenewals()
	}
}

// Nearly every renewal succeeds at its first attempt. A goroutine with the contexts and timers for
// retries would cost several times as much as that attempt. So with an async.Backend, a
// renewal gets them only once its first attempt has failed or is overdue.

// A renewal holds what is needed to send the same OpRenew again.
type renewal struct {
	seq, mark api.Seq
	seen      api.EventID
	sent      time.Duration // before the first attempt
	withdraw  func()        // ends an attempt that tryStart has sent, or is nil
}

func (s *Session) renewalCommand(r *renewal) api.Command {
	return api.Command{Op: api.OpRenew, Session: s.id, Seq: r.seq, Mark: r.mark, Seen: r.seen}
}

// tryStart sends r's first attempt, unless that needs a goroutine. mu must be held.
func (s *Session) tryStart(r *renewal) (started bool) {
	if s.client.async == nil || s.renewals.started != nil {
		return false
	}
	withdraw, err := s.client.async.Start(s.renewalCommand(r), func(_ api.Key, result api.Result, err error) {
		s.handleStarted(r, &result, err)
	})
	if err != nil {
		return false
	}
	r.withdraw = withdraw
	s.renewals.started = r
	return true
}

// handleStarted handles the outcome of r's first attempt. It does not block.
func (s *Session) handleStarted(r *renewal, result *api.Result, err error) {
	s.mu.Lock()
	if err == nil {
		s.creditRenewal(r, result)
		if EndsSession(result.Status) {
			cause := backend.ErrorOf(*result)
			s.spawn(func() { s.end(cause) })
		}
	}
	if s.renewals.started == r {
		s.renewals.started = nil
		if err == nil {
			s.finishRenewal()
		} else {
			s.retryRenewal(r, err)
		}
	}
	s.unlockShared()
}

// shareTimer reports whether one of the backend's timers will call maintain by renewals.nextCheck.
// They fire on the grid of renewals, so that many sessions share each. mu must be held.
func (s *Session) shareTimer(now time.Duration) bool {
	r := &s.renewals
	if s.client.async == nil || r.shared { // a shared timer cannot be moved
		return false
	}
	at := r.nextCheck - r.nextCheck%(s.life/renewTogether)
	r.shared = s.client.async.Timers.At(at, now, s.handleSharedTimer)
	return r.shared
}

func (s *Session) handleSharedTimer() {
	s.mu.Lock()
	s.renewals.shared = false
	s.timer.Stop() // or the two would take turns forever
	s.mu.Unlock()
	s.maintain()
}

// hedgeAt returns when the renewal that tryStart has sent is overdue. mu must be held.
func (s *Session) hedgeAt() (at time.Duration, ok bool) {
	if r := s.renewals.started; r != nil {
		return r.sent + s.ttl/hedgeDivisor, true
	}
	return 0, false
}

// hedgeIfDue sends an overdue renewal again, while its first attempt continues. mu must be held.
func (s *Session) hedgeIfDue(now time.Duration) {
	if at, ok := s.hedgeAt(); ok && now >= at {
		s.retryRenewal(s.renewals.started, nil)
		s.renewals.started = nil
	}
}

// withdrawStarted gives up the renewal that tryStart has sent, if any. mu must be held.
func (s *Session) withdrawStarted() {
	if r := s.renewals.started; r != nil {
		s.renewals.started = nil
		r.withdraw()
		s.finishRenewal()
	}
}
