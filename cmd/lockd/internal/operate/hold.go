package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/web/jsondoc"
)

const asHelp = `

You are identified by your name in the cluster's policy, or by USER@HOST if
there is none. Scripts can set a name with --as or LOCKD_AS.`

// holdFlags are the flags of hold and free.
type holdFlags struct {
	cli.Service
	as     string
	asJSON bool
}

func (f *holdFlags) add(command *cobra.Command) {
	f.AddFlags(command)
	command.Flags().StringVar(&f.as, "as", "", "the holder's `name` (default: see above)")
	command.Flags().BoolVar(&f.asJSON, "json", false, "print one JSON object, as from lockd show")
}

// manualHolder is a backend that supports manual holds. Only a cluster does.
type manualHolder interface {
	Hold(context.Context, admin.Hold) (held bool, lock fsm.LockView, err error)
	Free(context.Context, admin.Free) (freed bool, lock fsm.LockView, err error)
}

// use calls do with a backend that supports manual holds, and a timeout that outlasts an election.
func (f *holdFlags) use(ctx context.Context, wait time.Duration, do func(context.Context, manualHolder) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, wait+releaseTimeout, errors.New("the cluster did not respond in time"))
	defer cancel()
	return f.Use(ctx, func(ctx context.Context, b backend.Backend) error {
		cluster, ok := b.(manualHolder)
		if !ok {
			instead := "lockd run NAME -- sleep 2h holds a lock while it runs"
			if b.Capabilities().MinHold {
				instead += ", and lockd run --at-least 2h NAME -- true holds it for exactly two hours"
			}
			return cli.Usagef("%s: locks there end with their process; manual holds need a cluster (--endpoints). Instead, %s",
				f, instead)
		}
		return do(ctx, cluster)
	})
}

func (f *holdFlags) person() admin.Person {
	name := os.Getenv("SUDO_USER")
	if own, err := user.Current(); name == "" && err == nil {
		name = own.Username
	}
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	return admin.Person{As: f.as, User: cmp.Or(name, "unknown") + "@" + host}
}

// holdMin is the shortest manual hold. A shorter one would expire before the command could report
// it.
const holdMin = time.Second

func newHold() *cobra.Command {
	var f holdFlags
	var h admin.Hold
	var life time.Duration
	command := &cobra.Command{
		Use:   "hold NAME",
		Short: "Hold a lock manually, without a process",
		Long: `Hold the lock NAME until you run "lockd free NAME" or --for elapses. No process
needs to keep running. Clients that want the lock wait, and see who holds it,
until when, and why.

If you already hold the lock, this updates the reason or the expiry. --for 0
removes the expiry.

If another client holds the lock, hold names it and exits with 75. With --wait,
it joins the queue instead.` + asHelp,
		Example: `  lockd hold deploy --for 2h --why "release freeze"
  lockd hold deploy --for 4h             # extend it
  lockd hold deploy --wait 30m           # after the running deployment
  lockd free deploy
  lockd hold db/main --as "night shift"  # a colleague can free it with that --as`,
		ValidArgsFunction: f.CompleteNames,
		RunE: func(command *cobra.Command, args []string) error {
			if life < 0 || h.Wait < 0 {
				return cli.Usagef("--for and --wait must not be negative")
			}
			if life > 0 && life < holdMin {
				return cli.Usagef("--for %v: must be at least %v, or 0 to hold the lock until you free it", life, holdMin)
			}
			if !utf8.ValidString(h.Why + f.as) {
				return cli.Usagef("--why and --as must be UTF-8")
			}
			if h.Life = fsm.KeepTTL; command.Flags().Changed("for") {
				h.Life = fsm.Duration(life)
			}
			h.Name, h.By = args[0], f.person()
			return f.use(command.Context(), h.Wait, func(ctx context.Context, cluster manualHolder) error {
				held, lock, err := cluster.Hold(ctx, h)
				switch {
				case errors.Is(err, lockapi.ErrUnknown):
					return fmt.Errorf("%w. You might hold the lock: check with lockd show %s, or retry this command", err, h.Name)
				case err != nil:
					return err
				case !held:
					hint := "; to wait for it, use --wait 30m"
					if h.Wait > 0 {
						hint = fmt.Sprintf(" (--wait %v)", h.Wait)
					}
					return notMine(&lock, hint)
				case f.asJSON:
					return cli.PrintJSON(command.OutOrStdout(), jsondoc.NewLock(lock))
				}
				return printHeld(command.OutOrStdout(), &lock)
			})
		},
	}
	f.add(command)
	flags := command.Flags()
	flags.DurationVar(&life, "for", 0, "free the lock after this time, such as 90m (default: until you free it)")
	flags.StringVar(&h.Why, "why", "", "the `reason`, shown to clients that want the lock")
	flags.DurationVar(&h.Wait, "wait", 0, "how long to wait if another client holds the lock")
	return command
}

// notMine returns the error for a lock that is not the caller's manual hold.
func notMine(lock *fsm.LockView, hint string) error {
	who := "other clients are waiting for it"
	if len(lock.Holders) > 0 {
		who = "held by " + cli.Holding(&lock.Holders[0], time.Now())
	}
	return cli.Error(cli.ExitNotAcquired, fmt.Errorf("%s: %s%s", cli.Printable(lock.Name), who, hint))
}

func printHeld(out io.Writer, lock *fsm.LockView) error {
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

func newFree() *cobra.Command {
	var f holdFlags
	var force bool
	command := &cobra.Command{
		Use:   "free NAME",
		Short: "Free a manually held lock",
		Long: `Free the lock NAME that you took with "lockd hold". The next waiter gets it
immediately. Freeing another user's lock needs --force and, with a policy, the
right "release". To take a lock from a process, use "lockd release".

Exits with 66 if the lock is not held, and with 75 if another client holds it.
In both cases nothing changes.` + asHelp,
		Example: `  lockd free deploy
  lockd free deploy --force                 # another user's manual hold`,
		ValidArgsFunction: f.CompleteNames,
		RunE: func(command *cobra.Command, args []string) error {
			return f.use(command.Context(), 0, func(ctx context.Context, cluster manualHolder) error {
				freed, lock, err := cluster.Free(ctx, admin.Free{Name: args[0], By: f.person(), Force: force})
				switch {
				case errors.Is(err, lockapi.ErrUnknown):
					return fmt.Errorf("%w. The lock might be free: check with lockd show %s", err, args[0])
				case err != nil:
					return err
				case !freed && len(lock.Holders) == 0:
					return cli.Error(cli.ExitNotHeld, fmt.Errorf("%q is not held, so nothing was changed", args[0]))
				case !freed:
					return notMine(&lock, instead(&lock))
				case f.asJSON:
					return cli.PrintJSON(command.OutOrStdout(), jsondoc.NewLock(lock))
				}
				_, err = fmt.Fprintf(command.OutOrStdout(), "freed %s, which was held by %s\n",
					cli.Printable(lock.Name), cli.Holding(&lock.Holders[0], time.Now()))
				return err
			})
		},
	}
	f.add(command)
	command.Flags().BoolVar(&force, "force", false, "free it even if another user holds it")
	return command
}

// instead suggests how to free another holder's lock.
func instead(lock *fsm.LockView) string {
	if n, ok := admin.NoteOf(&lock.Holders[0]); ok && n.Operation == admin.NoteByHand {
		return "; use --force to free it anyway"
	}
	return "; to revoke it, use lockd release --force"
}
