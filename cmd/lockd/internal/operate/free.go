package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func newFree() *cobra.Command {
	var f holdFlags
	var force bool
	command := &cobra.Command{
		Use:   "free NAME",
		Short: "Free a manually held lock",
		Long: `Free the lock NAME that you took with "lockd hold". The next waiter gets it
immediately, or when a command that runs under the hold has exited.

free presents the key that hold saved, or --hold-key. Without the key it needs
--force and, if a policy says that the hold is another identity's, the right
"release". To take a lock from a process, use "lockd revoke".

In a script that has run "lockd hold NAME", free ends only a hold that this script
took. Nor does it end the hold of another script that still runs. So it is safe
in a cleanup that also runs after a failure, whether or not hold was reached.

Exits with 66 if the lock is not held, and with 75 if another client holds it.
In both cases nothing changes.`,
		Example: `  lockd free deploy
  lockd free deploy --force   # another user's hold, or yours from another host`,
		ValidArgsFunction: f.CompleteNames,
		RunE: func(command *cobra.Command, args []string) error {
			name := args[0]
			refuse := func(ctx context.Context, b backend.Backend) error { return f.cannotFree(ctx, b, name) }
			return f.withCluster(command.Context(), name, 0, refuse, func(ctx context.Context, c *operator.Client) error {
				return f.free(ctx, c, admin.Free{Name: name, Force: force}, command.OutOrStdout())
			})
		},
	}
	f.add(command)
	command.Flags().BoolVar(&force, "force", false, "free it without its key")
	return command
}

func (f *holdFlags) free(ctx context.Context, cluster *operator.Client, q admin.Free, out io.Writer) error {
	// Freeing one's own hold needs no right to read it, and works beyond the quotas.
	before, err := cluster.Lock(ctx, q.Name)
	if err != nil && !errors.Is(err, lockapi.ErrForbidden) && !errors.Is(err, lockapi.ErrOverloaded) {
		return err
	}
	key := f.by.KeyOf(new(before.View()))
	if errors.Is(err, lockapi.ErrOverloaded) && f.by.Key == "" && !q.Force {
		return fmt.Errorf("cannot look up the hold's saved key, so use --force: %w", err)
	}
	if key != "" && f.by.Key == "" && !q.Force {
		if why := f.by.CheckOwnHold(q.Name, key); why != nil {
			return notMine(new(before.View()), fmt.Sprintf("; %v, so it stays: use --force to free it anyway", why))
		}
	}
	q.By = f.by.Person(cmp.Or(key, f.by.Key))
	freed, document, err := cluster.Free(ctx, q)
	lock := document.View()
	switch {
	case errors.Is(err, lockapi.ErrUnknown):
		return fmt.Errorf("%w. The lock might be free: check with %s", err, usertext.Command("lockd show", q.Name))
	case err != nil:
		return err
	case !freed && len(lock.Holders) == 0:
		return notHeld(lock.Name)
	case !freed:
		return notMine(&lock, f.instead(&lock))
	}
	f.by.RemoveKey(q.Name, key)
	if f.asJSON {
		return cli.PrintJSON(out, document)
	}
	text := fmt.Sprintf("freed %s, which was held by %s\n",
		cli.Printable(lock.Name), cli.Holding(&lock.Holders[0], time.Now()))
	if len(lock.Holders) > 1 {
		text += fmt.Sprintf("It is still held by %s\n", cli.Holding(&lock.Holders[1], time.Now()))
	}
	_, err = io.WriteString(out, text)
	return err
}

// cannotFree returns the error for a backend without manual holds. A detached lock looks like one,
// so for that it says how it ends.
func (f *holdFlags) cannotFree(ctx context.Context, b backend.Backend, name string) error {
	if !b.Capabilities().Detach {
		return f.needsCluster(ctx, b)
	}
	view, _ := b.Inspect(ctx, backend.Query{Name: name}) // it only adds advice
	for _, lock := range view.Locks {
		for _, h := range lock.Holders {
			if n, _ := admin.NoteOf(&h); n.Operation == admin.NoteDetached {
				now := time.Now()
				return cli.Usagef("%s: free needs a cluster (--endpoints). %q was detached for a worker: that hold ends "+
					"at its max hold (%s), or with its ticket: lockd run --resume TICKET_FILE -- true",
					f, name, backend.Clock(now.Add(time.Duration(h.Expires)), now))
			}
		}
	}
	return f.needsCluster(ctx, b)
}

func notHeld(name string) error {
	return cli.Error(cli.ExitNotHeld, fmt.Errorf("%q is not held, so nothing was changed", name))
}

// instead suggests how to free another holder's lock.
func (f *holdFlags) instead(lock *api.LockView) string {
	if n, ok := admin.NoteOf(&lock.Holders[0]); ok && n.Operation == admin.NoteByHand {
		return "; " + f.by.MissingKey(": use --force to free it anyway")
	}
	return "; to revoke it, use lockd revoke --force"
}
