package run

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

const (
	// quietMax is how long run waits before it explains the wait at a terminal, and quietInLogMax
	// elsewhere. Cron mails any output, so an election must not cause any.
	quietMax, quietInLogMax = 2 * time.Second, 5 * time.Second
	// reportInterval is how often it repeats that.
	reportInterval = time.Minute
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
		if reason := f.waitReason(ctx, b); ctx.Err() == nil {
			fmt.Fprintf(stderr, "lockd: waiting for %s: %s\n", f.request, cli.Printable(reason))
		}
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
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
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
