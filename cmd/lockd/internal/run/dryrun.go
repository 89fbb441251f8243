package run

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/transport/web/jsondoc"
)

// dryRun says what the run would meet, and runs nothing.
func (f *runFlags) dryRun(ctx context.Context, out io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, f.contactLimit())
	defer cancel()
	b, err := f.Open(ctx)
	if err != nil {
		return err
	}
	defer b.Close()
	client, err := lockapi.New(b, lockapi.Options{TTL: f.ttl})
	if err != nil {
		return cli.Usagef("%w", err)
	}
	p, err := f.request.of(client).DryRun(ctx)
	switch {
	case err != nil:
		return f.acquireError(err, f.contactLimit())
	case p.Free && f.request.need > 0 && int(f.request.need) < len(f.request.names): // others of them may be held
		_, err := fmt.Fprintf(out, "%s: enough of them are free (--need %d)\n", f.request, f.request.need)
		return err
	case p.Free:
		_, err := fmt.Fprintf(out, "%s: free\n", f.request)
		return err
	}
	by := "others are ahead in the queue"
	if len(p.Lock.Holders) > 0 {
		by = "held by " + cli.Holding(&p.Lock.Holders[0], time.Now())
	}
	fmt.Fprintf(out, "%q: %s\nplace in the queue: %d\n", p.Lock.Name, by, p.Place)
	for _, sentence := range jsondoc.NewLock(p.Lock).Blocked {
		fmt.Fprintln(out, cli.Printable(sentence))
	}
	return cli.Error(cli.ExitNotAcquired, nil)
}
