package operate

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/operator"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/jsondoc"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// holdFlags are the flags of hold and free.
type holdFlags struct {
	cli.Service
	by     cli.Requester
	asJSON bool
}

func (f *holdFlags) add(command *cobra.Command) {
	f.AddFlags(command)
	f.AddConnectTimeout(command)
	f.by.AddFlags(command)
	command.Flags().BoolVar(&f.asJSON, "json", false, "print one JSON object, as from lockd show")
}

// A manualHolder is what hold needs of an *operator.Client.
type manualHolder interface {
	Lock(ctx context.Context, name string) (jsondoc.Lock, error)
	Hold(context.Context, admin.Hold) (held bool, lock jsondoc.Lock, err error)
}

// use waits for the cluster, and calls do with a client and a timeout that outlasts an election.
func (f *holdFlags) use(
	ctx context.Context, name string, wait time.Duration, do func(context.Context, *operator.Client) error,
) error {
	if err := cmp.Or(f.by.Check(), f.CheckConnectTimeout()); err != nil {
		return err
	}
	if !f.IsCluster() {
		return f.Use(ctx, func(_ context.Context, b backend.Backend) error { return f.needsCluster(b) })
	}
	cluster, err := f.Operator()
	if err != nil {
		return err
	}
	defer cluster.Close()
	if err := f.Contact(ctx, func(ctx context.Context) error { return probeLeader(ctx, cluster, name) }); err != nil {
		return cli.WithExitCode(err)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, wait+revokeTimeout, errors.New("the cluster did not respond in time"))
	defer cancel()
	return cli.WithExitCode(do(ctx, cluster))
}

// probeLeader is the probe for Service.Contact. The client needs a node's status anyway, so it
// reads the lock only if that shows no leader.
func probeLeader(ctx context.Context, cluster *operator.Client, name string) error {
	status, err := cluster.Status(ctx)
	if status.Leader != "" || errors.As(err, new(*remote.UnreachedError)) {
		return err
	}
	if _, err := cluster.Lock(ctx, name); !errors.Is(err, lockapi.ErrOverloaded) {
		return err
	}
	return nil // free works beyond the quotas
}

// needsCluster returns the error for a backend without manual holds, with what it offers instead.
func (f *holdFlags) needsCluster(b backend.Backend) error {
	instead := "lockd run NAME -- sleep 2h holds a lock while it runs"
	if b.Capabilities().MinHold {
		instead += ", and lockd run --min-hold 2h NAME -- true holds it for exactly two hours"
	}
	return cli.Usagef("%s: locks there end with their process; manual holds need a cluster (--endpoints). Instead, %s",
		f, instead)
}

// holdMin is the shortest manual hold. A shorter one would expire before the command could report
// it.
const holdMin = time.Second

const holdHelp = `Hold the lock NAME until you run "lockd free NAME", or until the time that --for
or --until sets. No process needs to keep running. Clients that want the lock
wait, and see who holds it, until when, and why.

If the lock is held, even by the same user, hold names the holder and exits with
75. With --wait, it joins the queue instead, behind those already waiting.

With --prefix, NAME is a prefix that ends with / or :, and the hold excludes
every lock that begins with it. With --wait, their current holders finish, and
no new ones start. Requests that were already queued wait too, and keep their
order. For the exceptions, see docs/reference/prefix-locks.md.

A hold is identified by its key. hold generates the key and saves it for
your account, separately for each CI job and each --who. "lockd free" uses
the saved key. So do "lockd hold --mine", which changes the reason or the expiry,
and "lockd run --mine", which runs a command under the hold.

To use a hold from several hosts or CI jobs, choose its key: set LOCKD_HOLD_KEY
to the same unique value in each. All three commands then treat it as yours.`

// A holdCommand is an invocation of hold.
type holdCommand struct {
	holdFlags
	admin.Hold
	life  time.Duration
	until string
	end   time.Time // of --until
}

func newHold() *cobra.Command {
	var h holdCommand
	command := &cobra.Command{
		Use:   "hold NAME",
		Short: "Hold a lock manually, without a process",
		Long:  holdHelp,
		Example: `  lockd hold deploy --until 16:00 --why "release freeze"
  lockd hold deploy --mine --for 2d         # extend it
  lockd run --mine deploy -- ./hotfix.sh    # everyone else stays out
  lockd free deploy
  lockd hold deploy --wait 30m              # after running and queued ones
  lockd hold --prefix deploy/ --wait 1h  # deploy/web, deploy/api, ...`,
		ValidArgsFunction: h.CompleteNames,
		RunE: func(command *cobra.Command, args []string) error {
			h.Name = args[0]
			if h.Prefix {
				if err := cli.CheckPrefix(h.Name); err != nil {
					return err
				}
			}
			if err := h.setExpiry(command.Flags().Changed("for")); err != nil {
				return err
			}
			return h.use(command.Context(), h.Name, h.Wait, func(ctx context.Context, cluster *operator.Client) error {
				if err := h.shortenToEnd(); err != nil {
					return err
				}
				return h.hold(ctx, cluster, command.OutOrStdout(), command.ErrOrStderr())
			})
		},
	}
	h.add(command)
	h.by.AddAcquireFlags(command, "change the hold that you took earlier, with its saved key")
	flags := command.Flags()
	flags.Var((*cli.Duration)(&h.life), "for", "free the lock after this time, such as 90m or 2d; 0 removes the expiry")
	flags.StringVar(&h.until, "until", "", `free the lock at this local `+"`time`"+`, such as 16:00 or "2031-12-24 16:00"`)
	cli.AddPrefixFlag(flags, &h.Prefix, "hold every lock whose name begins with NAME")
	flags.Var((*cli.Duration)(&h.Wait), "wait", "how long to wait if another client holds the lock")
	return command
}

// setExpiry validates --for, --until and --wait.
func (h *holdCommand) setExpiry(hasLife bool) (err error) {
	switch {
	case h.life < 0 || h.Wait < 0:
		return cli.Usagef("--for and --wait must not be negative")
	case h.life > 0 && h.life < holdMin:
		return cli.Usagef("--for %v: must be at least %v, or 0 to hold the lock until you free it", h.life, holdMin)
	case hasLife && h.until != "":
		return cli.Usagef("--for and --until both set the expiry: use one or the other")
	case hasLife:
		h.Life = api.Duration(h.life)
	case h.until == "":
		h.Life = api.KeepTTL
	default:
		if h.end, err = cli.ParseUntil(h.until, time.Now()); err != nil {
			return cli.Usagef("--until %s: %w", h.until, err)
		}
		h.Life, h.Wait = h.lifeLeft(), min(h.Wait, time.Until(h.end))
	}
	return nil
}

// shortenToEnd takes the wait for the cluster off the time that --until leaves.
func (h *holdCommand) shortenToEnd() error {
	if h.end.IsZero() {
		return nil
	}
	left := time.Until(h.end)
	if left <= 0 {
		return cli.Error(cli.ExitUnavailable, fmt.Errorf("--until %s passed before the cluster was available", h.until))
	}
	h.Life, h.Wait = h.lifeLeft(), min(h.Wait, left)
	return nil
}

func (h *holdCommand) lifeLeft() api.Duration { return api.Duration(max(time.Until(h.end), holdMin)) }

func (h *holdCommand) hold(ctx context.Context, cluster manualHolder, out, stderr io.Writer) error {
	saves, err := h.chooseKey(ctx, cluster)
	if err != nil {
		return err
	}
	var unsaved error
	if saves { // before the request, whose outcome can be unknown
		unsaved = h.by.SaveKey(h.Name, h.By.Key)
	}
	held, document, err := cluster.Hold(ctx, h.Hold)
	if held && err == nil && !h.end.IsZero() && h.Life-h.lifeLeft() > api.Duration(holdMin) {
		h.Life, h.Wait = h.lifeLeft(), 0 // the life counts from the grant, so the wait has moved the expiry
		if still, updated, failed := cluster.Hold(ctx, h.Hold); failed == nil {
			held, document = still, updated
		} else { // the lock is held all the same
			fmt.Fprintf(stderr, "lockd: warning: the hold might outlast --until %s: %v\n", h.until, failed)
		}
	}
	lock := document.View()
	switch {
	case errors.Is(err, lockapi.ErrUnknown):
		return fmt.Errorf("%w. You might hold the lock: to start over, run lockd free %s", err, h.Name)
	case err != nil:
		return err
	case !held:
		if saves {
			h.by.RemoveKey(h.Name, h.By.Key)
		}
		return notMine(&lock, h.spec(), h.hint(&lock))
	case unsaved != nil:
		fmt.Fprintf(stderr, "lockd: warning: cannot save the hold's key (%v): pass --hold-key %s to hold, run and free\n",
			unsaved, h.By.Key)
	}
	if lock.Kind != api.KindPrefix && len(lock.Holders) > 0 && api.ValidPrefix(h.Name) {
		fmt.Fprintf(stderr,
			"lockd: warning: this holds only %q itself: for the names below it, free it and use --prefix\n", h.Name)
	}
	if h.asJSON {
		return cli.PrintJSON(out, document)
	}
	return printHeld(out, &lock)
}

// chooseKey sets the request's holder and reason, and reports whether the key must be saved:
// the hold is a new one, and the user has not supplied the key.
func (h *holdCommand) chooseKey(ctx context.Context, cluster manualHolder) (saves bool, err error) {
	if !h.by.Mine && h.by.Key == "" {
		h.By, h.Why = h.by.Person(rand.Text()), h.by.Why()
		return true, nil
	}
	document, err := cluster.Lock(ctx, h.Name)
	if err != nil {
		return false, err
	}
	switch lock := new(document.View()); {
	case h.by.KeyOf(lock) != "":
		h.By, h.Why = h.by.Person(h.by.KeyOf(lock)), h.by.GivenWhy() // a default would replace the reason
		return h.by.Key == "" && len(lock.Holders) == 0, nil
	case !h.by.Mine:
		h.By, h.Why = h.by.Person(h.by.Key), h.by.Why()
	case len(lock.Holders) == 0: // holding it again would hide that others could get in
		return false, notHeld(lock)
	default:
		return false, notMine(lock, h.spec(), "; "+h.by.MissingKey(""))
	}
	return false, nil
}

func (h *holdCommand) spec() api.LockSpec {
	if h.Prefix {
		return backend.Prefix(h.Name)
	}
	return backend.Exclusive(h.Name)
}

// hint says what to do about a lock that is held by another holder.
func (h *holdCommand) hint(lock *api.LockView) string {
	switch {
	case h.by.Key == "" && h.by.KeyOf(lock) != "" && len(lock.Holders) > 0:
		return "; if that is your hold, use --mine to change it"
	case h.by.Key == "" && h.by.KeyOf(lock) != "" && !h.by.Mine:
		return "; if that is your hold, use --mine"
	case h.Wait > 0:
		return fmt.Sprintf(" (--wait %v)", h.Wait)
	}
	return "; to wait for it, use --wait 30m"
}

// notMine returns the error for a lock that is not the caller's manual hold.
func notMine(lock *api.LockView, want api.LockSpec, hint string) error {
	who := cmp.Or(cli.Blocker(lock, want, "", time.Now()), "other clients are waiting for it")
	return cli.Error(cli.ExitNotAcquired, fmt.Errorf("%s: %s%s", cli.Printable(lock.Name), who, hint))
}

func printHeld(out io.Writer, lock *api.LockView) error {
	if len(lock.Holders) == 0 { // freed immediately
		return cli.Error(cli.ExitFailure, fmt.Errorf("%s was acquired but is already free again: "+
			"another user freed it, or --for has elapsed", cli.Printable(lock.Name)))
	}
	h, more := &lock.Holders[0], ""
	if !h.Ends() {
		more = fmt.Sprintf("It does not expire; end it with lockd free %s\n", cli.Printable(lock.Name))
	}
	_, err := fmt.Fprintf(out, "%s is held by %s\n%s", cli.Printable(lock.Name), cli.Holding(h, time.Now()), more)
	return err
}
