package session

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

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
