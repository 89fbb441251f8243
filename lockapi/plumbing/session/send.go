package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
)

// hedgeDivisor: a command without a response after 1/hedgeDivisor of the TTL is sent a second time,
// so that one stuck node does not cost the session.
const hedgeDivisor = 6

// A neverSentError is the error of a command that certainly had no effect.
type neverSentError struct{ error }

func (e neverSentError) Unwrap() error { return e.error }

func neverSent(err error) bool { return errors.As(err, new(neverSentError)) }

// do sends c, unchanged, until there is a response, ctx ends or classify gives up. It is the
// client's only retry loop for commands.
func (s *Session) do(ctx context.Context, c *api.Command, retry retryPolicy) (api.Result, error) {
	var retries retrier
	for n, sent := 0, false; ; n++ {
		r, err := s.backend.Do(ctx, *c)
		if err == nil {
			retries.end(s.client)
			return r, nil
		}
		failed := failedAttempt{
			op: c.Op, policy: retry, err: err, isCanceled: ctx.Err() != nil, sentBefore: sent,
			isNewStore: s.client.store != nil && !s.client.hasOpened.Load(),
		}
		failed.isShutOut = !failed.isCanceled && !needsRightToName(c.Op) && s.deniedByPolicy(err)
		sent = failed.mightHaveEffect()
		switch classify(failed) {
		case verdictEndSession:
			s.end(err)
			return r, s.cause()
		case verdictRetry:
			retries.retrying(s.client, err)
			if wait.For(ctx, nil, s.retryDelay(c, err, n)) {
				continue
			}
		case verdictGiveUp:
		}
		if sent {
			return r, err
		}
		return r, neverSentError{err}
	}
}

// deniedByPolicy reports whether the access policy denies the session and its local lease has
// expired or not yet started. The client would never be notified that the session has expired, so
// it must not wait for that. While the lease is valid, the right can still be restored in time.
//
// The lease might also have expired because there was no leader. Machine time stopped then, and the
// session is still open. So one denial, perhaps from a node with an outdated policy, is not enough:
// the session has certainly expired only after a full lifetime without a response since the first
// denial.
func (s *Session) deniedByPolicy(err error) bool {
	if !errors.Is(err, backend.ErrForbidden) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	if s.deniedSince == 0 {
		s.deniedSince = now
	}
	return now >= s.lease.Deadline() && (!s.lease.Credited() || now-s.deniedSince >= s.life)
}

// doHedged is do with retryAlways and a hedged request: if no response arrives in time, it sends
// the command again concurrently, which a backend routes through another node if it can. The first
// response wins.
func (s *Session) doHedged(ctx context.Context, c *api.Command) (api.Result, error) {
	type response struct {
		r   api.Result
		err error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	hedged := make(chan response, 1)
	hedge := time.AfterFunc(s.ttl/hedgeDivisor, func() {
		r, err := s.do(ctx, c, retryAlways)
		if err == nil {
			cancel() // do not wait for the first attempt
		}
		hedged <- response{r, err}
	})
	r, err := s.do(ctx, c, retryAlways)
	if hedge.Stop() {
		return r, err
	}
	cancel()
	if second := <-hedged; err != nil {
		return second.r, second.err
	}
	return r, err
}

// complete numbers an urgent command if necessary, and sends it until there is a response. The
// error is the cause of the session's end.
func (s *Session) complete(c *api.Command, sent time.Duration) (api.Result, error) {
	if c.Seq == 0 {
		var err error
		if sent, err = s.issue(s.ctx, c, nil, Urgent); err != nil {
			return api.Result{}, s.cause()
		}
	}
	r, err := s.doHedged(s.ctx, c)
	if err != nil {
		return r, s.cause()
	}
	s.finishCommand(c, sent, &r)
	return r, nil
}

// finishCommand handles the response to a numbered command that cannot be queued.
func (s *Session) finishCommand(c *api.Command, sent time.Duration, r *api.Result) {
	s.mu.Lock()
	s.credit(sent, s.now(), r)
	s.settleSeq(c.Seq)
	s.unlock()
	s.endIfCopied(r.Status)
	s.endIfGone(r)
}

// endIfGone ends the session if the response says that it has ended.
func (s *Session) endIfGone(r *api.Result) {
	if EndsSession(r.Status) {
		s.end(backend.ErrorOf(*r))
	}
}

// EndsSession reports whether status means that the session has ended, at least for this client.
func EndsSession(status api.Status) bool {
	switch status {
	case api.StatusSessionGone, api.StatusSeqReused, api.StatusBadSecret:
		return true
	default:
		return false
	}
}

// credit extends the local lease by a response that arrived at now, to a command that was first
// sent at sent. Grants that expired before the response arrived stay expired. mu must be held.
func (s *Session) credit(sent, now time.Duration, r *api.Result) {
	s.expire(now)
	//fault:lease-from-response sent -> now
	if !s.lease.Credit(sent, r) {
		return
	}
	s.deniedSince = 0
	s.checkAverted(now)
	if s.credited != nil {
		close(s.credited)
		s.credited = nil
	}
}

// retryDelay is backend.PauseAfter, but capped for renewals: a session must not expire because an
// overloaded node asked it to back off.
func (s *Session) retryDelay(c *api.Command, err error, n int) time.Duration {
	d := backend.PauseAfter(err, n)
	if c.Op == api.OpRenew {
		d = min(d, s.ttl/hedgeDivisor)
	}
	return d
}

// command sends c within this session until there is a response. sent reports whether c might take
// effect despite the error, or might have done so before the session ended. over is called once c
// is no longer in flight, which can be after command returns.
func (s *Session) command(
	ctx context.Context, c *api.Command, p Priority, retry retryPolicy, over func(),
) (r api.Result, sent bool, err error) {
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
		s.finishCommand(c, at, &r)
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
	// The client has given up and might have retried. No duplicate takes effect after Expires, or
	// once the session's mark has passed it.
	if c.Expires != 0 || errors.Is(err, caller.ErrGone) {
		s.settleCommand(c)
		return r, true, fmt.Errorf("%w: %w", backend.ErrUnknown, cmp.Or(ctx.Err(), caller.ErrGone))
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
