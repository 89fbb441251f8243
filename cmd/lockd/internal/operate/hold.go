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

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

// A manualHolder is what hold needs of an *operator.Client.
type manualHolder interface {
	Lock(ctx context.Context, name string) (jsondoc.Lock, error)
	Hold(context.Context, admin.HoldRequest) (held bool, lock jsondoc.Lock, err error)
}

const holdHelp = `Hold the lock NAME until you run "lockd free NAME", or until the time that --for
or --until sets. No process needs to keep running. Clients that want the lock
wait, and see who holds it, until when, and why.

If the lock is held, even by the same user, hold names the holder and exits with
75. With --wait, it joins the queue instead, behind those already waiting.

A hold is identified by its key. hold generates the key and saves it for
your account, separately for each CI job and each --who. "lockd free" uses
the saved key. So do "lockd hold --mine", which changes the reason or the expiry,
and "lockd run --mine", which runs a command under the hold.

To use a hold from several hosts or CI jobs, choose its key: set LOCKD_HOLD_KEY
to the same unique value in each. All three commands then treat it as yours.`

// A holdCommand is an invocation of hold.
type holdCommand struct {
	holdFlags
	admin.HoldRequest
	life  time.Duration // --for
	until string        // --until
	end   time.Time     // --until, parsed; zero without it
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
  lockd hold deploy --wait 30m              # after running and queued ones`,
		ValidArgsFunction: h.CompleteNames,
		PreRunE:           h.noteAttempt,
		RunE:              h.run,
	}
	h.add(command)
	h.by.AddAcquireFlags(command, "change the hold that you took earlier, with its saved key")
	flags := command.Flags()
	flags.Var((*cli.Duration)(&h.life), "for", "free the lock after this time, such as 90m or 2d; 0 removes the expiry")
	flags.StringVar(&h.until, "until", "", `free the lock at this local `+"`time`"+`, such as 16:00 or "2031-12-24 16:00"`)
	flags.Var((*cli.Duration)(&h.Wait), "wait", "how long to wait if another client holds the lock")
	return command
}

// noteAttempt precedes the checks of the flags, since a script's cleanup follows their errors too.
func (h *holdCommand) noteAttempt(_ *cobra.Command, args []string) error {
	if !h.by.Mine {
		h.by.NoteAttempt(args[0])
	}
	return nil
}

func (h *holdCommand) run(command *cobra.Command, args []string) error {
	h.Name = args[0]
	if err := h.setExpiry(command.Flags().Changed("for")); err != nil {
		return err
	}
	ctx := command.Context()
	return h.withCluster(ctx, h.Name, h.Wait, h.needsCluster, func(ctx context.Context, cluster *operator.Client) error {
		if err := h.shortenToEnd(); err != nil {
			return err
		}
		return h.hold(ctx, cluster, command.OutOrStdout(), command.ErrOrStderr())
	})
}

// hold acquires or updates the hold, and prints the result.
func (h *holdCommand) hold(ctx context.Context, cluster manualHolder, out, stderr io.Writer) error {
	mustSave, err := h.chooseKey(ctx, cluster)
	if err != nil {
		return err
	}
	var saveErr error
	if mustSave { // before the request, whose outcome can be unknown
		saveErr = h.by.SaveKey(h.Name, h.By.Key)
	}
	held, document, err := cluster.Hold(ctx, h.HoldRequest)
	if held && err == nil && h.outlastsUntil() {
		held, document = h.correctExpiry(ctx, cluster, document, stderr)
	}
	lock := document.View()
	switch {
	case errors.Is(err, lockapi.ErrUnknown):
		return fmt.Errorf("%w. You might hold the lock: to start over, run %s", err, h.by.FreeCommand(h.Name))
	case err != nil:
		return err
	case !held:
		if mustSave {
			h.by.RemoveKey(h.Name, h.By.Key)
		}
		return notMine(&lock, h.hint(&lock))
	}
	if saveErr != nil {
		fmt.Fprintf(stderr, "lockd: warning: cannot save the hold's key (%v): pass --hold-key %s to hold, run and free\n",
			saveErr, usertext.Word(h.By.Key))
	}
	if h.asJSON {
		return cli.PrintJSON(out, document)
	}
	return printHeld(out, &lock, h.by.FreeCommand(lock.Name))
}

// chooseKey sets the request's holder and reason, and reports whether the key must be saved:
// the hold is a new one, and the user has not supplied the key.
func (h *holdCommand) chooseKey(ctx context.Context, cluster manualHolder) (mustSave bool, err error) {
	if !h.by.Mine && h.by.Key == "" {
		h.By, h.Why = h.by.Person(rand.Text()), h.by.Why()
		return true, nil
	}
	document, err := cluster.Lock(ctx, h.Name)
	if err != nil {
		return false, err
	}
	lock := document.View()
	switch key := h.by.KeyOf(&lock); {
	case key != "":
		h.By, h.Why = h.by.Person(key), h.by.GivenWhy() // a default would replace the reason
		if h.by.Key == "" {
			err = h.by.Claim(h.Name, key)
		}
		return false, err
	case !h.by.Mine: // a new hold with the given key
		h.By, h.Why = h.by.Person(h.by.Key), h.by.Why()
		return false, nil
	case len(lock.Holders) == 0: // holding it again would hide that others could get in
		return false, notHeld(lock.Name)
	default:
		return false, notMine(&lock, "; "+h.by.MissingKey(""))
	}
}

// hint says what to do about a lock that is held by another holder.
func (h *holdCommand) hint(lock *api.LockView) string {
	switch {
	case h.by.Mine && h.by.KeyOf(lock) != "":
		return "; it was taken under another identity, as before a policy: end it with lockd free --force"
	case h.by.Key == "" && h.by.KeyOf(lock) != "":
		return "; if that is your hold, use --mine to change it"
	case h.Wait > 0:
		return fmt.Sprintf(" (--wait %v)", h.Wait)
	}
	return "; to wait for it, use --wait 30m"
}

// notMine returns the error for a lock that is not the caller's manual hold.
func notMine(lock *api.LockView, hint string) error {
	who := cmp.Or(cli.Blocker(lock, backend.Exclusive(lock.Name), "", time.Now()), "other clients are waiting for it")
	return cli.Exactf(cli.ExitNotAcquired, "%s: %s%s", cli.Printable(lock.Name), who, hint)
}

func printHeld(out io.Writer, lock *api.LockView, freeCommand string) error {
	if len(lock.Holders) == 0 { // freed immediately
		return cli.Error(cli.ExitFailure, fmt.Errorf("%s was acquired but is already free again: "+
			"another user freed it, or --for has elapsed", cli.Printable(lock.Name)))
	}
	holder, advice := &lock.Holders[0], ""
	if !holder.Ends() {
		advice = fmt.Sprintf("It does not expire; end it with %s\n", freeCommand)
	}
	_, err := fmt.Fprintf(out, "%s is held by %s\n%s", cli.Printable(lock.Name), cli.Holding(holder, time.Now()), advice)
	return err
}
