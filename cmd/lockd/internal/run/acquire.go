package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/child"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// promptTimeout is how long run waits for its session before it reads to find out what is wrong.
const promptTimeout = 100 * time.Millisecond

// withdrawalTimeout is how long after --wait the service has to confirm that run has left the
// queue. Only then is "busy" certain. It covers a distant cluster or an election.
const withdrawalTimeout = 5 * time.Second

// openInTime opens the lock service with a timeout. The local backend blocks while another process,
// which might be paused, opens or cleans its directory.
func (f *runFlags) openInTime(ctx context.Context, signals <-chan os.Signal) (backend.Backend, error) {
	ctx, cancel := context.WithTimeout(ctx, f.ConnectTimeout())
	defer cancel()
	ctx, done := cancelOnSignal(ctx, signals, child.EndsWait)
	b, err := f.Open(ctx)
	if sig := done(); sig != nil {
		if err == nil {
			_ = b.Close()
		}
		return nil, cli.SignalError(sig, false)
	}
	return b, err
}

// acquire waits for the lock until --wait elapses or a signal ends the wait.
func (f *runFlags) acquire(
	ctx context.Context, b backend.Backend, client *lockapi.Client, signals <-chan os.Signal, stderr io.Writer,
) (*lockapi.Grant, error) {
	ctx, done := cancelOnSignal(ctx, signals, child.EndsWait)
	ctx = session.WithWithdrawalWait(ctx, min(withdrawalTimeout, f.ConnectTimeout()))
	reporting, stop := context.WithCancel(ctx)
	var reporter sync.WaitGroup
	reporter.Go(func() { f.reportWait(reporting, b, stderr) })
	if f.unit != nil {
		reporter.Go(func() { f.standBy(reporting, b) })
	}
	grant, err := f.acquireLocks(ctx, b, client, stderr)
	stop()
	reporter.Wait()
	if sig := done(); sig != nil {
		return nil, cli.SignalError(sig, false)
	}
	return grant, err
}

func (f *runFlags) acquireLocks(
	ctx context.Context, b backend.Backend, client *lockapi.Client, stderr io.Writer,
) (*lockapi.Grant, error) {
	if err := f.contact(ctx, b, client); err != nil {
		return nil, err
	}
	if err := f.checkRecalls(b); err != nil {
		return nil, err
	}
	if f.resume.isSet {
		return f.resumeLock(ctx, b, client)
	}
	if err := f.findHoldKey(ctx, b); err != nil {
		return nil, err
	}
	locks := f.request.lock(client).WithMinHold(f.minHold).WithMaxWaiters(int(f.maxWaiters))
	grant, err := f.acquireAsJob(ctx, client, locks, b.Capabilities().Jobs, stderr)
	if tick, is := errors.AsType[*lockapi.TickError](err); is {
		return nil, f.tickError(ctx, b, client, tick)
	}
	if conflict, is := errors.AsType[*lockapi.ConflictError](err); is {
		return nil, f.conflictError(ctx, b, conflict)
	}
	if errors.Is(err, lockapi.ErrNotAcquired) && f.wait.set && !f.quiet {
		if name, by, queued, _ := f.heldBy(ctx, b); by != "" { // it may be free by now
			if queued {
				by += "; other clients are ahead in the queue for the free names"
			}
			return nil, cli.Exactf(int(f.busyExit), "%q: not acquired: busy (--wait %v): %s", name, f.wait.value, by)
		}
	}
	return grant, f.acquireError(b, err, cmp.Or(f.wait.value, f.ConnectTimeout()))
}

// contact checks that a node with a leader is reachable. After that, run retries indefinitely.
func (f *runFlags) contact(ctx context.Context, b backend.Backend, client *lockapi.Client) error {
	return f.Contact(ctx, func(ctx context.Context) error {
		// checkRecalls needs the read.
		if b.Capabilities().Backend == remote.Scheme && f.onWanted.signal == 0 &&
			connectsPromptly(ctx, client, f.ConnectTimeout()) {
			return nil
		}
		_, err := client.Inspect(ctx, f.request.names[0])
		return err
	})
}

// connectsPromptly reports whether the session opens within a fraction of limit. The acquire needs
// it anyway, and it proves that there is a leader. The converse is false: a cluster that awaits its
// backup has a leader, but opens no session. So only a read can detect an outage.
func connectsPromptly(ctx context.Context, client *lockapi.Client, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, min(limit/10, promptTimeout))
	defer cancel()
	return client.Connect(ctx) == nil
}

// acquireError attaches the exit code to the error of an acquire whose timeout was within. A
// missing response must not be reported as "held": on that exit code, a script might leave its work
// to a holder that does not exist.
func (f *runFlags) acquireError(b backend.Backend, err error, within time.Duration) error {
	var conflict *lockapi.ConflictError
	var deadlock *lockapi.DeadlockError
	switch {
	case errors.As(err, &deadlock):
		return cli.Error(cli.ExitDeadlock, fmt.Errorf("%s: %w", f.request, deadlock))
	case errors.As(err, &conflict):
		return cli.Error(cli.ExitUsage, conflict)
	case errors.Is(err, lockapi.ErrNotAcquired) && f.quiet:
		return cli.Error(int(f.busyExit), nil)
	case errors.Is(err, lockapi.ErrNotAcquired) && !f.wait.set:
		return cli.Error(int(f.busyExit), fmt.Errorf("%s: not acquired: %s", f.request, f.whyNotWaiting()))
	case errors.Is(err, lockapi.ErrNotAcquired):
		return cli.Error(int(f.busyExit), fmt.Errorf("%s: not acquired: busy (--wait %v)",
			f.request, f.wait.value))
	case errors.Is(err, lockapi.ErrUnavailable):
		return fmt.Errorf("%s: %w", f.request, err)
	case errors.Is(err, context.DeadlineExceeded):
		return cli.Error(cli.ExitUnavailable,
			fmt.Errorf("%s: not acquired: no response within %v, so the holder is unknown%s",
				f.request, within, f.statusHint()+storeDiagnosis(b)))
	case errors.Is(err, lockapi.ErrUnknown): // with --min-hold
		return cli.Error(cli.ExitUnavailable, fmt.Errorf("%s: %w", f.request, err))
	}
	return err
}

// whyNotWaiting explains the refusal of a run that would have waited indefinitely.
func (f *runFlags) whyNotWaiting() string {
	if f.maxWaiters > 0 {
		return fmt.Sprintf("the queue is full (--max-waiters %d)", f.maxWaiters)
	}
	return "the service has ended the wait"
}

// usesCluster reports whether the service is a cluster, through --endpoints or --backend.
func (f *runFlags) usesCluster() bool { return strings.HasPrefix(f.String(), remote.Scheme+":") }

// statusHint suggests how to diagnose an unresponsive service, or returns "".
func (f *runFlags) statusHint() string {
	if f.usesCluster() {
		return "; run lockd status"
	}
	return ""
}

// storeDiagnosis returns why requests to Redis or etcd fail, after a colon, or "".
func storeDiagnosis(b backend.Backend) string {
	if d, ok := b.(backend.Diagnoser); ok && b.Capabilities().Backend != remote.Scheme {
		if why := d.Diagnose(); why != nil {
			return ": " + why.Error()
		}
	}
	return ""
}

// cancelOnSignal returns a context that is canceled by a signal for which ends is true. Others are
// dropped. The caller must call the returned function, which reports the signal, if any.
func cancelOnSignal(
	ctx context.Context, signals <-chan os.Signal, ends func(os.Signal) bool,
) (context.Context, func() os.Signal) {
	ctx, cancel := context.WithCancel(ctx)
	came := make(chan os.Signal, 1)
	go func() {
		came <- awaitSignal(ctx.Done(), signals, ends)
		cancel()
	}()
	return ctx, func() os.Signal {
		cancel()
		return <-came
	}
}

// awaitSignal returns the first signal for which ends is true, or nil once done is closed.
func awaitSignal(done <-chan struct{}, signals <-chan os.Signal, ends func(os.Signal) bool) os.Signal {
	for {
		select {
		case sig := <-signals:
			if ends(sig) {
				return sig
			}
		case <-done:
			return nil
		}
	}
}
