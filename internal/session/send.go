package session

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// doubtShare: a command that is not answered within this share of the TTL is sent a second
// time, so that the session is not lost because one node is stuck.
const doubtShare = 6

// A retryPolicy says which rejections do retries. Once a command might have taken effect, do always
// retries it.
type retryPolicy uint8

const (
	retryAlways      retryPolicy = iota + 1 // every rejection
	retryUnavailable                        // ErrUnavailable, which includes overload
	failFast                                // ErrUnavailable, except for overload
)

// A neverSentError is the error of a command that certainly has no effect.
type neverSentError struct{ error }

func (e neverSentError) Unwrap() error { return e.error }

func neverSent(err error) bool { return errors.As(err, new(neverSentError)) }

// do sends c, always exactly the same, until it is answered or ctx ends. Unless persistent,
// it also returns if the backend refuses to send c. So it always does for an acquire that the policy forbids.
func (s *Session) do(ctx context.Context, c *fsm.Command, retry retryPolicy) (fsm.Result, error) {
	sent := false
	for n := 0; ; n++ {
		r, err := s.backend.Do(ctx, *c)
		if err == nil {
			return r, nil
		}
		unavailable := errors.Is(err, backend.ErrUnavailable)
		refused := !unavailable && !errors.Is(err, backend.ErrUnknown) && ctx.Err() == nil
		sent = sent || !unavailable && !refused
		switch {
		case ctx.Err() == nil && (endsSessionError(err) || c.Op != fsm.OpAcquire && s.isShutOut(err)):
			s.end(err)
			return r, s.cause()
		case c.Op == fsm.OpAcquire && errors.Is(err, backend.ErrForbidden) && !errors.Is(err, backend.ErrUnknown):
			// If it was sent before the policy forbade it, it may have taken effect: the caller withdraws it.
		case retry == failFast && !sent && errors.Is(err, backend.ErrOverloaded):
			// The caller of the agent decides whether to retry.
		case ctx.Err() == nil && (retry == retryAlways || unavailable || sent):
			if wait.For(ctx, nil, s.pauseAfter(c, err, n)) {
				continue
			}
		}
		if sent {
			return r, err
		}
		return r, neverSentError{err}
	}
}

// endsSessionError tells whether an error of the backend means that it will answer no other
// command of the session.
func endsSessionError(err error) bool {
	return errors.Is(err, backend.ErrClosed) || errors.Is(err, backend.ErrSessionGone) || errors.Is(err, backend.ErrFenced) || errors.Is(err, backend.ErrDenied)
}

// isShutOut tells whether err says that the policy does not let the client use its session, and the client does not believe in
// that, or not yet. Nobody would tell it then that the session has expired, so it must not wait for that. While it does
// believe, the right may still come back in time.
//
// It may also have stopped believing because there was no leader. Machine time stood still then, and the session lives on. So one
// refusal, perhaps by a node that has an old policy, is not enough: only when there was no answer for a whole life of the
// session since the first refusal has it expired.
func (s *Session) isShutOut(err error) bool {
	if !errors.Is(err, backend.ErrForbidden) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	if s.refusedSince == 0 {
		s.refusedSince = now
	}
	return now >= s.belief.sessionUntil() && (!s.belief.known || now-s.refusedSince >= s.life)
}

// doHedged is a persistent do with a hedged request: if there is no answer in time, it sends the
// same command a second time, which backends do through another node if they can. The first
// answer counts.
func (s *Session) doHedged(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	type answer struct {
		r   fsm.Result
		err error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	beside := make(chan answer, 1)
	doubt := time.AfterFunc(s.ttl/doubtShare, func() {
		r, err := s.do(ctx, c, retryAlways)
		if err == nil {
			cancel() // do not wait for the first
		}
		beside <- answer{r, err}
	})
	r, err := s.do(ctx, c, retryAlways)
	if doubt.Stop() {
		return r, err
	}
	cancel()
	if second := <-beside; err != nil {
		return second.r, second.err
	}
	return r, err
}

// complete numbers an urgent command, if it has no number yet, and sends it until it is
// answered. The error is the cause of the session's end.
func (s *Session) complete(c *fsm.Command, sent time.Duration) (fsm.Result, error) {
	if c.Seq == 0 {
		var err error
		if sent, err = s.issue(s.ctx, c, nil, Urgent); err != nil {
			return fsm.Result{}, s.cause()
		}
	}
	r, err := s.doHedged(s.ctx, c)
	if err != nil {
		return r, s.cause()
	}
	s.finishCommand(c, sent, r)
	return r, nil
}

// finishCommand handles the answer to a numbered command other than an acquire that may wait.
func (s *Session) finishCommand(c *fsm.Command, sent time.Duration, r fsm.Result) {
	s.mu.Lock()
	s.credit(sent, s.now(), r)
	s.settleSeq(c.Seq)
	s.unlock()
	s.endIfGone(r)
}

// endIfGone ends the session if an answer says that it has ended.
func (s *Session) endIfGone(r fsm.Result) {
	if EndsSession(r.Status) {
		s.end(backend.ErrorOf(r))
	}
}

// EndsSession tells whether a status means that the session has ended, at least for this
// client.
func EndsSession(status fsm.Status) bool {
	switch status {
	case fsm.StatusSessionGone, fsm.StatusSeqReused, fsm.StatusFenced, fsm.StatusBadSecret:
		return true
	default:
		return false
	}
}

// credit updates the belief by an answer that came now: its command was applied at r.At, not
// before sent, and renewed the session for its whole TTL. Grants that had lapsed before it
// came stay ended. mu is held.
func (s *Session) credit(sent, now time.Duration, r fsm.Result) {
	switch r.Status {
	case fsm.StatusOK, fsm.StatusQueued, fsm.StatusBusy, fsm.StatusNotHeld, fsm.StatusUnconfirmed:
	default:
		return // perhaps the machine has not applied it
	}
	s.lapse(now)
	s.belief.credit(sent, r.At)
	s.belief.renewed(r.At, s.life)
	s.creditedSent = max(s.creditedSent, sent)
	s.refusedSince = 0
	s.checkAverted(now)
	if s.credited != nil {
		close(s.credited)
		s.credited = nil
	}
}

// pauseAfter is PauseAfter, but shorter for renewals: a session must not expire because an
// overloaded node has asked it to wait.
func (s *Session) pauseAfter(c *fsm.Command, err error, n int) time.Duration {
	d := backend.PauseAfter(err, n)
	if c.Op == fsm.OpRenew {
		d = min(d, s.ttl/doubtShare)
	}
	return d
}

// command sends c until it is answered, within one session. sent reports whether c may take effect
// although there is an error, or may have done so before the session ended. over is called when c
// is no longer under way, perhaps later.
func (s *Session) command(ctx context.Context, c *fsm.Command, p Priority, retry retryPolicy, over func()) (r fsm.Result, sent bool, err error) {
	continues := false
	defer func() {
		if !continues {
			over()
		}
	}()
	at, err := s.issue(ctx, c, nil, p)
	if err != nil {
		return r, false, unsentError(ctx, err)
	}
	within, release := backend.Join(ctx, s.ctx)
	r, err = s.do(within, c, retry)
	release()
	switch {
	case err == nil:
		s.finishCommand(c, at, r)
		return r, EndsSession(r.Status), nil
	case neverSent(err):
		s.settleCommand(c)
		if cause := s.cause(); cause != nil {
			return r, false, cause
		}
		return r, false, unsentError(ctx, err)
	case s.cause() != nil:
		return r, true, s.cause()
	}
	// The client has given up, and may have sent the command again. No copy takes effect after Expires, or once
	// the session's mark has passed it.
	if c.Expires != 0 {
		s.settleCommand(c)
		return r, true, fmt.Errorf("%w: %w", backend.ErrUnknown, ctx.Err())
	}
	s.mu.Lock()
	later := *c
	continues = s.over == nil
	s.spawn(func() {
		defer over()
		_, _ = s.complete(&later, at)
	})
	s.unlock()
	return r, true, fmt.Errorf("%w: %w", backend.ErrUnknown, ctx.Err())
}
