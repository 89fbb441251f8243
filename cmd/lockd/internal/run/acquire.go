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
	// contactTimeoutMin is for a shorter --wait: even --wait 0 needs an answer.
	contactTimeoutMin = time.Second
	// tryTimeout is how long to wait for the answer to a try, which does not wait in the queue: with --wait 0, run must not
	// wait for an unavailable service either, or for the next leader if one has failed since contact.
	tryTimeout = contactTimeoutMin
	// quietMax is after which time run tells the user why it is waiting.
	quietMax = 2 * time.Second
)

// openInTime opens the lock service. That of one machine waits while another process opens or cleans its directory,
// which may stand still.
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

// acquire waits for the lock until --wait has passed or a signal comes.
func (f *runFlags) acquire(ctx context.Context, b backend.Backend, client *lockapi.Client, signals <-chan os.Signal, stderr io.Writer) (*lockapi.Grant, error) {
	start := time.Now()
	ctx, done := cancelOnSignal(ctx, signals)
	stop := f.reportWait(ctx, b, stderr)
	grant, err := f.acquireUntil(ctx, b, client, start)
	stop()
	if sig := done(); sig != nil {
		return nil, cli.SignalError(sig, false)
	}
	return grant, err
}

// reportWait tells a user at a terminal, once, what run is waiting for.
func (f *runFlags) reportWait(ctx context.Context, b backend.Backend, stderr io.Writer) (stop func()) {
	return cli.Tell(ctx, stderr, func(ctx context.Context) {
		select {
		case <-ctx.Done():
			return
		case <-time.After(quietMax):
		}
		if reason := f.waitReason(ctx, b); ctx.Err() == nil {
			fmt.Fprintf(stderr, "lockd: waiting for %s: %s\n", f.request, reason)
		}
	})
}

// waitReason is why run has not got its locks yet.
func (f *runFlags) waitReason(ctx context.Context, b backend.Backend) string {
	name, by, queued, err := f.heldBy(ctx, b)
	switch {
	case err != nil:
		return fmt.Sprintf("no answer yet from %s: %v", f, err)
	case by != "" && len(f.request.names) == 1:
		return "held by " + by
	case by != "":
		return fmt.Sprintf("%q is held by %s", name, by)
	case queued:
		return "others are ahead in the queue"
	}
	return "the service grants no locks yet" + f.statusHint() // as in a cluster that awaits its backup
}

// heldBy says who has the first of the locks that others have, as cli.Holding does; "" if nobody has one. queued tells whether somebody waits for one.
func (f *runFlags) heldBy(ctx context.Context, b backend.Backend) (name, by string, queued bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	for _, name := range f.request.names {
		view, err := session.Inspect(ctx, b, backend.Query{Name: name})
		if err != nil {
			return "", "", false, err
		}
		for _, lock := range view.Locks {
			if len(lock.Holders) > 0 {
				return name, cli.Holding(&lock.Holders[0], time.Now()), queued, nil
			}
			queued = queued || len(lock.Waiters) > 0
		}
	}
	return "", "", queued, nil
}

func (f *runFlags) acquireUntil(ctx context.Context, b backend.Backend, client *lockapi.Client, start time.Time) (*lockapi.Grant, error) {
	if err := f.contact(ctx, client); err != nil {
		return nil, err
	}
	ctx = cli.Within(ctx)
	locks := f.request.of(client).WithMinHold(f.least).WithMaxWaiters(int(f.queue))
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
			return nil, cli.Error(cli.ExitNotAcquired, fmt.Errorf("%q: not acquired: somebody else holds it (--wait %v): %s", name, f.wait.value, by))
		}
	}
	return grant, f.acquireError(err, within)
}

// contactLimit is how long to look for a node with a leader.
func (f *runFlags) contactLimit() time.Duration {
	if f.wait.set {
		return max(contactTimeoutMin, min(contactTimeout, f.wait.value))
	}
	return contactTimeout
}

// contact checks that there is a node with a leader. Once there was one, run keeps trying.
func (f *runFlags) contact(ctx context.Context, client *lockapi.Client) error {
	limit := f.contactLimit()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	_, err := client.Inspect(ctx, f.request.names[0])
	if _, unreached := errors.AsType[*remote.UnreachedError](err); errors.Is(err, context.DeadlineExceeded) && !unreached && f.Endpoints() != nil {
		return cli.Error(cli.ExitUnavailable, fmt.Errorf("%w within %v at %s%s", lockapi.ErrUnavailable, limit, f, f.statusHint()))
	}
	if errors.Is(err, lockapi.ErrForbidden) {
		return nil // the node has a leader; the acquire says which right is missing
	}
	return err
}

// acquireError adds the exit code to the error of an acquire that had the time within. No
// answer does not mean that somebody else holds the lock: on that exit code, a script may
// leave its work to the holder.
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
		return cli.Error(cli.ExitNotAcquired, fmt.Errorf("%s: not acquired: others wait for it already, and at most %d may (--max-waiters)", f.request, f.queue))
	case errors.Is(err, lockapi.ErrNotAcquired):
		return cli.Error(cli.ExitNotAcquired, fmt.Errorf("%s: not acquired: somebody else holds it (--wait %v)", f.request, f.wait.value))
	case errors.Is(err, lockapi.ErrUnavailable):
		return fmt.Errorf("%s: %w", f.request, err)
	case errors.Is(err, context.DeadlineExceeded):
		return cli.Error(cli.ExitUnavailable, fmt.Errorf("%s: not acquired: no answer within %v, so who holds it is unknown%s", f.request, within, f.statusHint()))
	case errors.Is(err, lockapi.ErrUnknown): // with --at-least
		return cli.Error(cli.ExitUnavailable, fmt.Errorf("%s: %w", f.request, err))
	}
	return err
}

// statusHint says how to learn more about a service that does not answer; "" if there is no way.
func (f *runFlags) statusHint() string {
	if strings.HasPrefix(f.String(), remote.Scheme+":") {
		return "; run lockd status"
	}
	return ""
}

// cancelOnSignal returns a context that ends when a signal comes. done must be called; it
// returns the signal that came, if any.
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
