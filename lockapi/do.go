package lockapi

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobclient"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// errNoReturn is the result of a job's run whose function did not return.
var errNoReturn = errors.New("the function panicked or ended its goroutine")

// Do acquires the lock, calls f with the fencing token, and releases the lock, even if f panics or
// ctx has ended. If the acquire fails, f is not called, and the error is Acquire's.
//
// f's context derives from ctx, and is canceled when the lock is lost or the client is closed. Its
// cause is then ErrLost or ErrClosed, and f must return promptly. Until it has, the client does not
// release the lock. The context reads the clock as that of Grant.Context does, and an acquire under
// it is nested in the grant: see Within.
//
// The context is also canceled, with ErrLost, when an enclosing lock is lost. This lock then stays
// held until f returns. If f returns the cancellation, Do returns ErrLost instead.
//
// Do returns f's result unchanged if the grant was valid until f returned. Otherwise, or if the
// service responds to the release that it has revoked the grant, the error matches both ErrLost and
// f's error. Another holder might have worked concurrently, so check the token at the resource. If
// f's error is a cancellation, it is only quoted: a loss must not pass for a shutdown.
//
// An outage that begins after f has returned is no loss. Do waits for the release for at most half
// of what is left of the lease, and 100 ms after ctx has ended. Inside another Do, it waits for a
// tenth of the time that this has left, and with Options.BackgroundRelease not at all. The release
// then continues in the background, and the client logs a revocation that it learns of later.
//
// A deadline of ctx also applies to f: to limit only the wait, use WithWait. To tell f's errors
// from the acquire's, call Acquire or TryAcquire, and then Grant.Do.
func (m *Mutex) Do(ctx context.Context, f func(ctx context.Context, token Token) error) error {
	return m.q.do(ctx, f)
}

// Do calls f under the write lock: see Mutex.Do.
func (m *RWMutex) Do(ctx context.Context, f func(ctx context.Context, token Token) error) error {
	return m.q.do(ctx, f)
}

// RDo calls f under the read lock: see Mutex.Do.
func (m *RWMutex) RDo(ctx context.Context, f func(ctx context.Context, token Token) error) error {
	return m.shared().do(ctx, f)
}

// Do calls f while it holds n permits: see Mutex.Do.
func (s *Semaphore) Do(ctx context.Context, n int, f func(ctx context.Context, token Token) error) error {
	g, err := s.Acquire(ctx, n)
	if err != nil {
		return err
	}
	return g.Do(ctx, f)
}

// Do calls f under the locks, which it lists with their tokens: see Mutex.Do and Grant.Held.
func (a *All) Do(ctx context.Context, f func(ctx context.Context, held []HeldLock) error) error {
	g, err := a.Acquire(ctx)
	if err != nil {
		return err
	}
	return g.Do(ctx, func(ctx context.Context, _ Token) error { return f(ctx, g.Held()) })
}

func (q *request) do(ctx context.Context, f func(context.Context, Token) error) error {
	g, err := q.acquire(ctx, true)
	if err != nil {
		return err
	}
	return g.Do(ctx, f)
}

// Do calls f under the grant and then releases it: see Mutex.Do. If the grant has already ended, f
// is not called, and the error is ErrLost, ErrClosed, or ErrNotHeld if it was released. Nor is f
// called inside a lost lock.
//
// f must not release, upgrade or downgrade g. Do does not count that as a loss, and does not
// release the grant that replaces g. f can Detach g. For a resumed grant, see Client.Resume.
func (g *Grant) Do(ctx context.Context, f func(ctx context.Context, token Token) error) (err error) {
	work, end, err := g.state.Begin(ctx)
	if err != nil {
		return g.abandon(ctx, g.wrapError("use", err))
	}
	defer end()
	if slot := g.Slot(); !slot.IsZero() {
		work = context.WithValue(work, slotKey{}, slot)
	}
	result := errNoReturn
	defer func() { err = g.explainStop(work, g.conclude(ctx, result, endUnder(work, result))) }()
	if result = f(work, g.Token); result == nil {
		result = g.wrapError("use", g.state.Unfinished(work))
	}
	return result
}

// explainStop replaces a cancellation that the loss of an enclosing lock has caused.
func (g *Grant) explainStop(work context.Context, err error) error {
	if !errors.Is(err, context.Canceled) || errors.Is(err, ErrLost) || errors.Is(err, ErrUnknown) {
		return err
	}
	if cause := session.LossOf(work); cause != nil {
		cause = fmt.Errorf("%w: %w; the function returned: %s", session.ErrEnclosingLost, cause, err.Error())
		return g.wrapError("use", cause)
	}
	return err
}

// abandon releases a grant whose function cannot be called, and returns the result of Do.
func (g *Grant) abandon(ctx context.Context, cause error) error {
	switch ended := g.state.Cause(); {
	case errors.Is(ended, ErrLost):
		g.state.FinishLost(jobclient.EndOf(job.End{Result: job.NotStarted, Output: "the lock was lost first"}))
		return cause
	case ended != nil:
		return cause
	case errors.Is(cause, ErrLost):
		return g.conclude(ctx, cause, job.End{Result: job.NotStarted, Output: "an enclosing lock was lost first"})
	case g.Slot().IsZero():
		return g.conclude(ctx, cause, job.End{Result: job.Stopped})
	}
	unused := job.End{Result: job.NotStarted, Output: "the program was shutting down"} // uses up no attempt
	return g.conclude(ctx, cause, unused)
}

// endUnder returns the end of a run whose function had the given context and result.
func endUnder(work context.Context, result error) job.End {
	end := job.EndOf(result)
	if result == nil {
		return end
	}
	switch cause := context.Cause(work); {
	case errors.Is(cause, ErrLost):
		end.Result = job.Interrupted
	case errors.Is(cause, errMaxRun):
		end.Result = job.TimedOut
	case errors.Is(work.Err(), context.Canceled) && !errors.Is(cause, context.DeadlineExceeded) &&
		!errors.Is(result, errNoReturn):
		end.Result = job.Stopped // whatever the error: os/exec and gRPC do not return the context's
	}
	return end
}

// conclude releases the grant after work that had the given result, and returns the result of Do.
func (g *Grant) conclude(ctx context.Context, result error, end job.End) error {
	err := g.wrapError("release", g.state.Conclude(ctx, jobclient.EndOf(end)))
	switch {
	//fault:do-ignores-loss true
	case err == nil:
		return result
	case result == nil, errors.Is(err, result): // the function has returned its context's cause
		return err
	case errors.Is(err, ErrLost) && errors.Is(result, context.Canceled):
		return fmt.Errorf("%w; the function returned: %s", err, result.Error()) // callers ignore cancellations
	}
	return fmt.Errorf("%w; the function returned: %w", err, result)
}
