package run

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/internal/session"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
)

const (
	// contactTimeout is how long run looks for a node with a leader before it gives up.
	contactTimeout = 30 * time.Second
	// contactTimeoutMin applies when --wait is shorter: even --wait 0 needs a response.
	contactTimeoutMin = time.Second
	// tryTimeout bounds an acquire that does not queue. With --wait 0, run must not wait for an
	// unavailable service or an election either.
	tryTimeout = contactTimeoutMin
	// quietMax is how long run waits before it explains the wait.
	quietMax = 2 * time.Second
)

// openInTime opens the lock service with a timeout. The local backend blocks while another process,
// which might be paused, opens or cleans its directory.
func (f *runFlags) openInTime(ctx context.Context, signals <-chan os.Signal) (backend.Backend, error) {
	ctx, cancel := context.WithTimeout(ctx, f.contactLimit())
	defer cancel()
	ctx, done := cancelOnSignal(ctx, signals)
	b, err := f.Open(ctx)
	if sig := done(); sig != nil {
		if err == nil {
			_ = b.Close()
		}
		return nil, cli.SignalError(sig, false)
	}
	return b, err
}

// acquire waits for the lock until --wait elapses or a signal arrives.
func (f *runFlags) acquire(
	ctx context.Context, b backend.Backend, client *lockapi.Client, signals <-chan os.Signal, stderr io.Writer,
) (*lockapi.Grant, error) {
	start := time.Now()
	ctx, done := cancelOnSignal(ctx, signals)
	var grant *lockapi.Grant
	err := f.findHoldKey(ctx, b)
	if err == nil {
		stop := cli.ShowProgress(ctx, stderr, func(ctx context.Context) { f.reportWait(ctx, b, stderr) })
		grant, err = f.acquireUntil(ctx, b, client, start)
		stop()
	}
	if sig := done(); sig != nil {
		return nil, cli.SignalError(sig, false)
	}
	return grant, err
}

// reportWait prints once what run is waiting for, unless the wait is short.
func (f *runFlags) reportWait(ctx context.Context, b backend.Backend, stderr io.Writer) {
	select {
	case <-ctx.Done():
		return
	case <-time.After(quietMax):
	}
	if reason := f.waitReason(ctx, b); ctx.Err() == nil {
		fmt.Fprintf(stderr, "lockd: waiting for %s: %s\n", f.request, reason)
	}
}

// waitReason explains why the locks have not been granted yet.
func (f *runFlags) waitReason(ctx context.Context, b backend.Backend) string {
	name, by, queued, err := f.heldBy(ctx, b)
	switch {
	case err != nil:
		return fmt.Sprintf("no response yet from %s: %v", f, err)
	case by != "" && len(f.request.names) == 1:
		return by
	case by != "":
		return fmt.Sprintf("%q: %s", name, by)
	case queued:
		return "other clients are ahead in the queue"
	}
	return "the service is not granting locks yet" + f.statusHint() // as in a cluster that awaits its backup
}

// heldBy returns the first requested lock that is held and what blocks the request there, formatted
// by cli.Blocker. If there is none, by is "" and queued reports whether any has waiters.
func (f *runFlags) heldBy(ctx context.Context, b backend.Backend) (name, by string, queued bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	for _, name := range f.request.names {
		view, err := session.Inspect(ctx, b, backend.Query{Name: name})
		if err != nil {
			return "", "", false, err
		}
		for _, lock := range view.Locks {
			if by := f.request.blocker(&lock); by != "" && len(lock.Holders)+len(lock.Overlaps) > 0 {
				return name, by, queued, nil
			}
			queued = queued || len(lock.Waiters) > 0
		}
	}
	return "", "", queued, nil
}

func (f *runFlags) acquireUntil(
	ctx context.Context, b backend.Backend, client *lockapi.Client, start time.Time,
) (*lockapi.Grant, error) {
	if err := f.contact(ctx, client); err != nil {
		return nil, err
	}
	ctx = cli.Within(ctx)
	locks := f.request.lock(client).WithMinHold(f.minHold).WithMaxWaiters(int(f.maxWaiters))
	if !f.wait.set {
		grant, err := locks.Acquire(ctx)
		return grant, f.acquireError(err, 0)
	}
	acquire, within, left := locks.Acquire, f.wait.value, f.wait.value-time.Since(start)
	if left <= 0 {
		acquire, within, left = locks.TryAcquire, tryTimeout, tryTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	grant, err := acquire(ctx)
	if errors.Is(err, lockapi.ErrNotAcquired) && !f.quiet {
		if name, by, _, _ := f.heldBy(context.WithoutCancel(ctx), b); by != "" { // it may be free by now
			return nil, cli.Error(cli.ExitNotAcquired, fmt.Errorf("%q: not acquired: held by another client (--wait %v): %s",
				name, f.wait.value, strings.TrimPrefix(by, "held by ")))
		}
	}
	return grant, f.acquireError(err, within)
}

// contactLimit returns how long to look for a node with a leader.
func (f *runFlags) contactLimit() time.Duration {
	if f.wait.set {
		return max(contactTimeoutMin, min(contactTimeout, f.wait.value))
	}
	return contactTimeout
}

// contact checks that a node with a leader is reachable. After that, run retries indefinitely.
func (f *runFlags) contact(ctx context.Context, client *lockapi.Client) error {
	limit := f.contactLimit()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	_, err := client.Inspect(ctx, f.request.names[0])
	if _, unreached := errors.AsType[*remote.UnreachedError](err); errors.Is(err, context.DeadlineExceeded) &&
		!unreached && f.Endpoints() != nil {
		return cli.Error(cli.ExitUnavailable, fmt.Errorf("%w within %v at %s%s",
			lockapi.ErrUnavailable, limit, f, f.statusHint()))
	}
	if errors.Is(err, lockapi.ErrForbidden) {
		return nil // the node has a leader; the acquire says which right is missing
	}
	return err
}

// acquireError attaches the exit code to the error of an acquire whose timeout was within. A
// missing response must not be reported as "held": on that exit code, a script might leave its work
// to a holder that does not exist.
func (f *runFlags) acquireError(err error, within time.Duration) error {
	var conflict *lockapi.ConflictError
	var deadlock *lockapi.DeadlockError
	switch {
	case errors.As(err, &deadlock):
		return cli.Error(cli.ExitDeadlock, fmt.Errorf("%s: %w", f.request, deadlock))
	case errors.As(err, &conflict):
		return cli.Error(cli.ExitUsage, conflict)
	case errors.Is(err, lockapi.ErrNotAcquired) && f.quiet:
		return cli.Error(cli.ExitNotAcquired, nil)
	case errors.Is(err, lockapi.ErrNotAcquired) && !f.wait.set:
		return cli.Error(cli.ExitNotAcquired, fmt.Errorf("%s: not acquired: the queue is full (--max-waiters %d)",
			f.request, f.maxWaiters))
	case errors.Is(err, lockapi.ErrNotAcquired):
		return cli.Error(cli.ExitNotAcquired, fmt.Errorf("%s: not acquired: held by another client (--wait %v)",
			f.request, f.wait.value))
	case errors.Is(err, lockapi.ErrUnavailable):
		return fmt.Errorf("%s: %w", f.request, err)
	case errors.Is(err, context.DeadlineExceeded):
		return cli.Error(cli.ExitUnavailable,
			fmt.Errorf("%s: not acquired: no response within %v, so the holder is unknown%s", f.request, within, f.statusHint()))
	case errors.Is(err, lockapi.ErrUnknown): // with --at-least
		return cli.Error(cli.ExitUnavailable, fmt.Errorf("%s: %w", f.request, err))
	}
	return err
}

// statusHint suggests how to diagnose an unresponsive service, or returns "".
func (f *runFlags) statusHint() string {
	if strings.HasPrefix(f.String(), remote.Scheme+":") {
		return "; run lockd status"
	}
	return ""
}

// cancelOnSignal returns a context that is canceled by a signal. The caller must call the returned
// function, which reports the signal, if any.
func cancelOnSignal(ctx context.Context, signals <-chan os.Signal) (context.Context, func() os.Signal) {
	ctx, cancel := context.WithCancel(ctx)
	came := make(chan os.Signal, 1)
	go func() {
		defer close(came)
		select {
		case sig := <-signals:
			came <- sig
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, func() os.Signal {
		cancel()
		return <-came
	}
}
