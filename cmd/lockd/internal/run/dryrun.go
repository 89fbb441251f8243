package run

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

// dryRun reports whether the locks are free, without acquiring them.
func (f *runFlags) dryRun(ctx context.Context, out io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, f.ConnectTimeout())
	defer cancel()
	b, err := f.Open(ctx)
	if err != nil {
		return err
	}
	defer b.Close()
	client, err := lockapi.New(b, lockapi.Options{TTL: f.ttl, Logger: cli.NoLog()})
	if err != nil {
		return cli.Usagef("%w", err)
	}
	if err := f.findHoldKey(ctx, b); err != nil {
		return err
	}
	p, err := f.request.lock(client).DryRun(session.Briefly(ctx))
	switch {
	case err != nil:
		return f.acquireError(b, err, f.ConnectTimeout())
	case p.Free && f.request.need > 0 && int(f.request.need) < len(f.request.names): // the other names might be held
		_, err := fmt.Fprintf(out, "%s: enough of them are free (--need %d)\n", f.request, f.request.need)
		return err
	case p.Free:
		_, err := fmt.Fprintf(out, "%s: free\n", f.request)
		return err
	}
	// The backend's view has what lockapi leaves out, such as the notes of manual holds.
	view, err := session.Inspect(ctx, b, backend.Query{Name: p.Lock.Name, Brief: true, Chain: true})
	if err != nil {
		return f.acquireError(b, err, f.ConnectTimeout())
	}
	lock := view.Locks[0]
	by := cmp.Or(f.request.blocker(&lock), "other clients are ahead in the queue")
	fmt.Fprintf(out, "%q: %s\nposition in the queue: %d\n", p.Lock.Name, by, p.Position)
	for _, sentence := range jsondoc.NewLock(lock).Blocked {
		fmt.Fprintln(out, cli.Printable(sentence))
	}
	return cli.Error(int(f.busyExit), nil)
}
