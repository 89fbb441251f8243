package operate

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

// pageSize is how many locks ls requests at a time.
const pageSize = 1000

func newList() *cobra.Command {
	var l readFlags
	command := &cobra.Command{
		Use:   "ls [PREFIX]",
		Short: "List the locks that are held or waited for",
		Long:  "List the locks that are held or waited for, sorted by name." + cli.ReadHelp + cli.ReadLocalHelp,
		Example: `  lockd ls
  lockd ls jobs/
  lockd ls --backend local:///run/locks            # host-local locks
  lockd ls --json | jq -r 'select(.waiters != []) | .name'`,
		ValidArgsFunction: l.CompleteNames,
		RunE: func(command *cobra.Command, args []string) error {
			q := backend.Query{Limit: pageSize}
			if len(args) > 0 {
				q.Prefix = args[0]
			}
			return l.Read(command.Context(), func(ctx context.Context, b backend.Backend) error {
				return list(ctx, b, q, l.asJSON, command.OutOrStdout())
			})
		},
	}
	l.add(command, "print one JSON object per line")
	return command
}

func list(ctx context.Context, b backend.Backend, q backend.Query, asJSON bool, out io.Writer) error {
	if asJSON {
		return forEachPage(ctx, b, q, func(locks []api.LockView) error { return printJSONLines(out, locks) })
	}
	w, fair := cli.Table(out), b.Capabilities().Fair
	fmt.Fprintln(w, "NAME\tHOLDER\tTOKEN\tHELD\tWAITING")
	err := forEachPage(ctx, b, q, func(locks []api.LockView) error {
		for _, lock := range locks {
			printLock(w, lock, fair)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return w.Flush()
}

// forEachPage calls f with each page of the locks that q selects, until the first error.
func forEachPage(ctx context.Context, b backend.Backend, q backend.Query, f func([]api.LockView) error) error {
	for {
		view, err := b.Inspect(ctx, q)
		if err != nil {
			return err
		}
		if err := f(view.Locks); err != nil || !view.More {
			return err
		}
		q.After = view.Locks[len(view.Locks)-1].Name
	}
}

func printJSONLines(out io.Writer, locks []api.LockView) error {
	buffered := bufio.NewWriter(out)
	lines := json.NewEncoder(buffered)
	for _, lock := range locks {
		if err := lines.Encode(jsondoc.NewLock(lock)); err != nil {
			return err
		}
	}
	return buffered.Flush()
}

// printLock prints a lock's first holder and the number of other holders. Holds and Waits are
// totals; the lists are capped at api.ListedMax. Only a backend with fair queues knows all waiters.
func printLock(w io.Writer, lock api.LockView, knowsWaiters bool) {
	holder := "-"
	token := "-"
	held := "-"
	if len(lock.Holders) > 0 {
		h := lock.Holders[0]
		holder = cli.HolderInList(&h, time.Now())
		token = h.Token.String()
		held = formatDuration(cli.HeldFor(&h))
	}
	if lock.Holds > 1 {
		holder += fmt.Sprintf(" and %d more", lock.Holds-1)
	}
	waiting := "-"
	switch {
	case knowsWaiters:
		waiting = fmt.Sprint(lock.Waits)
	case lock.Waits > 0:
		waiting = fmt.Sprint(lock.Waits, "+")
	}
	fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", cli.Printable(lock.Name), holder, token, held, waiting)
}

func newShow() *cobra.Command {
	var l readFlags
	var why bool
	command := &cobra.Command{
		Use:   "show NAME",
		Short: "Show who holds a lock and who waits for it",
		Long: `Show a lock's holders, and its waiters in queue order.

MODE is exclusive, shared, or a number of semaphore permits. EXPIRES IN is the
time left unless the session or etcd lease is renewed; - means never. FOR
omits the time for which the cluster was down. Further lines describe a
semaphore's free permits, a manual hold, a stored value, and the chain of locks
that the holder is itself waiting for. --why prints only that chain.

"(wanted)" marks a holder that has been asked to release it.

A free lock is not an error: the exit code is 0, and its JSON kind is "". If
locks in use begin with its name, a hint on standard error lists some of them.` + cli.ReadHelp + cli.ReadLocalHelp,
		Example: `  lockd show deploy
  lockd show deploy --backend local:///run/locks       # a host-local lock
  lockd show deploy --json | jq -r '.holders[0].token'`,
		ValidArgsFunction: l.CompleteNames,
		RunE: func(command *cobra.Command, args []string) error {
			return l.Read(command.Context(), func(ctx context.Context, b backend.Backend) error {
				view, err := b.Inspect(ctx, backend.Query{Name: args[0]})
				if err != nil {
					return err
				}
				lock := api.LockView{Name: args[0]}
				if len(view.Locks) > 0 {
					lock = view.Locks[0]
				}
				if l.asJSON {
					return cli.PrintJSON(command.OutOrStdout(), jsondoc.NewLock(lock))
				}
				if why {
					return showWhy(command.OutOrStdout(), &lock)
				}
				err = show(command.OutOrStdout(), lock)
				if lock.Kind == 0 && b.Capabilities().Fair { // Redis would have to scan all of its keys
					suggest(ctx, b, args[0], command.ErrOrStderr())
				}
				if err == nil && len(lock.Holders) > 0 && !b.Capabilities().Fair {
					_, err = fmt.Fprintln(command.OutOrStdout(), "more clients might be waiting: Redis does not record them all")
				}
				return err
			})
		},
	}
	l.add(command, "print one JSON object")
	command.Flags().BoolVar(&why, "why", false, "only show what the holder is waiting for")
	command.Flags().Lookup("why").Annotations = map[string][]string{cli.TypedOnly: {}} // LOCKD_WHY is a reason
	return command
}

// suggestedMax is how many names a hint lists.
const suggestedMax = 3

// suggest mentions locks in use that the user might have meant by the name of a free one. It is
// only a hint, so it ignores errors.
func suggest(ctx context.Context, b backend.Backend, typed string, to io.Writer) {
	prefix := strings.TrimSpace(typed)
	view, err := b.Inspect(ctx, backend.Query{Prefix: prefix, Limit: suggestedMax})
	if err != nil || len(view.Locks) == 0 {
		return
	}
	var names []string
	for i := range view.Locks {
		names = append(names, usertext.Quote(view.Locks[i].Name))
	}
	if view.More {
		names = append(names, "and more")
	}
	fmt.Fprintf(to, "in use, with a similar name: %s (%s)\n", strings.Join(names, ", "),
		usertext.Command("lockd ls", prefix))
}

// showWhy prints the holder and what it is waiting for.
func showWhy(out io.Writer, lock *api.LockView) error {
	state := "free"
	switch a := lock.Availability(); {
	case len(lock.Holders) > 0:
		state = "held by " + cli.Holding(&lock.Holders[0], time.Now())
	case a.Waiter != nil:
		state = "requested by " + cli.Waiting(a.Waiter, time.Now())
	}
	if _, err := fmt.Fprintf(out, "%s is %s\n", cli.Printable(lock.Name), state); err != nil || len(lock.Holders) == 0 {
		return err
	}
	return printBlocked(out, lock)
}

// printBlocked prints what a lock's holders are waiting for.
func printBlocked(out io.Writer, lock *api.LockView) error {
	for _, sentence := range jsondoc.NewLock(*lock).Blocked {
		if _, err := fmt.Fprintln(out, cli.Printable(sentence)); err != nil {
			return err
		}
	}
	return nil
}

func show(out io.Writer, lock api.LockView) error {
	if len(lock.Holders)+len(lock.Waiters) == 0 {
		_, err := fmt.Fprintf(out, "%q is free\n", lock.Name)
		return errors.Join(err, printStored(out, &lock))
	}
	w := cli.Table(out)
	fmt.Fprintln(w, "\tLABEL\tOWNER\tSESSION\tMODE\tTOKEN\tFOR\tEXPIRES IN")
	note := ""
	for _, h := range lock.Holders {
		label, owner := cli.Holder(&h), admin.ShownOwner(h.Owner)
		if n, ok := admin.NoteOf(&h); n.Operation == admin.NoteRun {
			label = cli.Printable(h.Label) // the owner has the rest
		} else if ok {
			owner, note = "", fmt.Sprintf("%s is held by %s\n", cli.Printable(lock.Name), cli.Holding(&h, time.Now()))
		}
		if h.IsMinHold() {
			owner = ""
		}
		label += cli.RecallMark(h.Recalled)
		fmt.Fprintf(w, "held by\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", label, cli.Printable(owner), h.Session,
			mode(h.Mode, h.Permits, lock.Limit), h.Token, formatDuration(cli.HeldFor(&h)), expiry(&h))
	}
	unlisted(w, "held by", lock.Holds, len(lock.Holders))
	for _, p := range lock.Waiters {
		fmt.Fprintf(w, "%d. %s\t%s\t%s\t%s\t%s\t\t%s\t\n",
			p.Position, waitState(&p), cli.Printable(p.Label), cli.Printable(admin.ShownOwner(p.Owner)), p.Session,
			mode(p.Mode, p.Permits, lock.Limit), formatDuration(p.Waiting))
	}
	unlisted(w, "wait", lock.Waits, len(lock.Waiters))
	if err := w.Flush(); err != nil {
		return err
	}
	if free, known := lock.PermitsFree(); known {
		note += fmt.Sprintf("%d of %d permits in use, %d free\n", lock.PermitsHeld, lock.Limit, free)
	}
	if _, err := io.WriteString(out, note); err != nil {
		return err
	}
	if err := printStored(out, &lock); err != nil {
		return err
	}
	return printBlocked(out, &lock)
}

// waitState says whether a waiter takes its turn, or why not.
func waitState(w *api.WaiterView) string {
	switch {
	case w.Disconnected:
		return "disconnected"
	case w.Skipped:
		return "yields (lower limit)"
	}
	return "waits"
}

// printStored mentions a lock's value without printing it, since it can span many lines.
func printStored(out io.Writer, lock *api.LockView) error {
	v := &lock.Stored
	if v.Value == "" {
		return nil
	}
	_, err := fmt.Fprintf(out, "has a value of %d bytes, stored %s ago with token %s: %s\n",
		len(v.Value), formatDuration(v.Age), v.Token, usertext.Command("lockd value", lock.Name))
	return err
}

// expiry formats the time until a hold expires. A Redis lock might never expire.
func expiry(h *api.HolderView) string {
	if !h.Ends() {
		return "-"
	}
	return formatDuration(h.Expires)
}

// mode formats the mode of a hold or wait.
func mode(m api.Mode, permits, limit api.Permits) string {
	switch m {
	case api.Exclusive:
		return "exclusive"
	case api.Shared:
		return "shared"
	case api.Counted:
		return fmt.Sprintf("%d of %d", permits, limit)
	}
	return "" // a mode of a newer version
}

// unlisted prints how many holders or waiters were omitted.
func unlisted(w io.Writer, what string, all uint32, listed int) {
	if more := int(all) - listed; more > 0 {
		fmt.Fprintf(w, "%s\t%d more (%d of %d shown)\t\t\t\t\t\t\n", what, more, listed, all)
	}
}

// formatDuration rounds a duration to the precision of machine time.
func formatDuration(d api.Duration) string {
	if d == api.NotRecorded {
		return "-"
	}
	return time.Duration(d).Round(100 * time.Millisecond).String()
}
