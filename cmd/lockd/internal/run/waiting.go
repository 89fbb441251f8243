package run

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

const (
	// quietMax is how long run waits before it explains the wait at a terminal, and quietInLogMax
	// elsewhere. Cron mails any output, so an election must not cause any.
	quietMax, quietInLogMax = 2 * time.Second, 5 * time.Second
	// reportInterval is how often it repeats that.
	reportInterval = time.Minute
	// explainedMax is how many names of a pool it explains.
	explainedMax = 3
	// explainTimeout bounds the reads for such an explanation.
	explainTimeout = time.Second
)

// reportWait prints what run is waiting for until ctx ends, unless the wait is short.
func (f *runFlags) reportWait(ctx context.Context, b backend.Backend, stderr io.Writer) {
	pause := quietMax
	if !cli.IsTerminal(stderr) {
		pause = quietInLogMax
		if f.quiet {
			return
		}
	}
	for ; wait.For(ctx, nil, pause); pause = reportInterval {
		reason := f.waitReason(ctx, b)
		// A free lock proves nothing yet: the read might have overtaken the acquire, on a
		// connection that has only just opened.
		if reason == "" && wait.For(ctx, nil, explainTimeout) {
			// A cluster that awaits its backup is an example.
			reason = cmp.Or(f.waitReason(ctx, b), "the service is not granting locks yet"+f.statusHint())
		}
		if ctx.Err() == nil {
			fmt.Fprintf(stderr, "lockd: waiting for %s: %s\n", f.request, cli.Printable(reason))
		}
	}
}

// waitReason explains why the locks have not been granted yet, or returns "" if they are free.
func (f *runFlags) waitReason(ctx context.Context, b backend.Backend) string {
	name, by, queued, err := f.heldBy(ctx, b)
	switch why := storeDiagnosis(b); {
	case why != "": // the queue's head would look like a holder, even if it cannot get the lock
		return "retrying" + why
	case err != nil:
		return fmt.Sprintf("no response yet from %s: %v", f, f.WithSource(err))
	case by != "" && len(f.request.names) == 1:
		return by
	case by != "":
		return fmt.Sprintf("%q: %s", name, by)
	case queued:
		return "other clients are ahead in the queue"
	}
	return ""
}

// heldBy returns the first requested lock that is held and what blocks the request there, formatted
// by cli.Blocker. With --need, one name is not the whole reason, so by continues with the next few.
// If there is none, by is "" and queued reports whether any has waiters.
func (f *runFlags) heldBy(ctx context.Context, b backend.Backend) (name, by string, queued bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	var reasons []string
	for _, next := range f.request.names {
		view, err := session.Inspect(ctx, b, backend.Query{Name: next})
		if err != nil {
			return name, by, queued, err
		}
		for _, lock := range view.Locks {
			// A free name's first waiter might be this run, unless that name would be enough.
			isTaken := len(lock.Holders) > 0 || f.request.need == 1
			switch reason := f.request.blocker(&lock); {
			case reason == "" || !isTaken:
				queued = queued || len(lock.Waiters) > 0
			case name == "":
				name, reasons = next, []string{reason}
			default:
				reasons = append(reasons, fmt.Sprintf("%q: %s", next, reason))
			}
		}
		by = strings.Join(reasons, "; ")
		if by != "" && f.request.need == 0 || len(reasons) == explainedMax {
			break
		}
	}
	return name, by, queued, nil
}

// conflictError adds to a conflict who is using the name, if that can be read.
func (f *runFlags) conflictError(ctx context.Context, b backend.Backend, conflict *lockapi.ConflictError) error {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	view, _ := session.Inspect(ctx, b, backend.Query{Name: conflict.Spec.Name})
	for _, lock := range view.Locks {
		if lock.Name == conflict.Spec.Name && len(lock.Holders) > 0 {
			return cli.Usagef("%w. It is held by %s", conflict, cli.Holding(&lock.Holders[0], time.Now()))
		}
	}
	return cli.Error(cli.ExitUsage, conflict)
}
