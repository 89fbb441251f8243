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

Who you are is what the policy of the cluster calls you or, without a policy, USER@HOST.
Scripts give a name with --as, or LOCKD_AS.`

// A handFlags has the flags of commands that hold and free locks by hand.
type handFlags struct {
	cli.Service
	as     string
	asJSON bool
}

func (f *handFlags) add(command *cobra.Command) {
	f.AddFlags(command)
	command.Flags().StringVar(&f.as, "as", "", "the `name` of who holds the lock (default: see above)")
	command.Flags().BoolVar(&f.asJSON, "json", false, "one JSON object, as from lockd show")
}

// byHand holds and frees locks for people. A cluster does.
type byHand interface {
	Hold(context.Context, admin.Hold) (held bool, lock fsm.LockView, err error)
	Free(context.Context, admin.Free) (freed bool, lock fsm.LockView, err error)
}

// use runs do with a service that holds locks by hand, for a time that is longer than an election.
func (f *handFlags) use(ctx context.Context, wait time.Duration, do func(context.Context, byHand) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, wait+releaseTimeout, errors.New("the cluster has not answered in time"))
	defer cancel()
	return f.Use(ctx, func(ctx context.Context, b backend.Backend) error {
		cluster, ok := b.(byHand)
		if !ok {
			instead := "lockd run NAME -- sleep 2h holds one as long as it runs"
			if b.Capabilities().MinHold {
				instead += ", and lockd run --at-least 2h NAME -- true for two hours, which nobody can end earlier"
			}
			return cli.Usagef("%s: locks there end with their process. Only a cluster (--endpoints) has others. Instead, %s", f, instead)
		}
		return do(ctx, cluster)
	})
}

func (f *handFlags) person() admin.Person {
	name := os.Getenv("SUDO_USER")
	if own, err := user.Current(); name == "" && err == nil {
		name = own.Username
	}
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	return admin.Person{As: f.as, User: cmp.Or(name, "somebody") + "@" + host}
}

// lifeMin is the shortest time for which a person can hold a lock by hand. A shorter one would be over before the
// command could say who holds it.
const lifeMin = time.Second

func newHold() *cobra.Command {
	var f handFlags
	var h admin.Hold
	var life time.Duration
	command := &cobra.Command{
		Use:   "hold NAME",
		Short: "Hold a lock by hand, without a process",
		Long: `hold holds the lock NAME for you, until you free it (lockd free NAME), or until the time
--for is over. No process has to run meanwhile. Whoever wants the lock, also by lockd run,
waits, and is told who has it, since when, until when, and why.

If you hold it already, hold changes what you give: the reason, or how long from now on.
--for 0 takes the end away.

If somebody else has the lock, hold says who, and exits with 75. With --wait it waits in
the queue, like everybody else.` + asHelp,
		Example: `  lockd hold deploy --for 2h --why "release freeze"
  lockd hold deploy --for 4h                # it takes longer
  lockd hold deploy --wait 30m              # as soon as the running deployment has ended
  lockd free deploy
  lockd hold db/main --as "night shift"     # whoever is on duty frees it, with the same --as`,
		ValidArgsFunction: f.CompleteNames,
		RunE: func(command *cobra.Command, args []string) error {
			if life < 0 || h.Wait < 0 {
				return cli.Usagef("--for and --wait must not be negative")
			}
			if life > 0 && life < lifeMin {
				return cli.Usagef("--for %v: give at least %v, or 0 to hold the lock until you free it", life, lifeMin)
			}
			if !utf8.ValidString(h.Why + f.as) {
				return cli.Usagef("--why and --as must be UTF-8")
			}
			if h.Life = fsm.KeepTTL; command.Flags().Changed("for") {
				h.Life = fsm.Duration(life)
			}
			h.Name, h.By = args[0], f.person()
			return f.use(command.Context(), h.Wait, func(ctx context.Context, cluster byHand) error {
				held, lock, err := cluster.Hold(ctx, h)
				switch {
				case errors.Is(err, lockapi.ErrUnknown):
					return fmt.Errorf("%w. You may have the lock: look with lockd show %s, or repeat this command", err, h.Name)
				case err != nil:
					return err
				case !held:
					hint := "; --wait 30m waits for it"
					if h.Wait > 0 {
						hint = fmt.Sprintf(" (--wait %v)", h.Wait)
					}
					return notMine(&lock, hint)
				case f.asJSON:
					return printJSON(command.OutOrStdout(), jsondoc.NewLock(lock))
				}
				return printHeld(command.OutOrStdout(), &lock)
			})
		},
	}
	f.add(command)
	flags := command.Flags()
	flags.DurationVar(&life, "for", 0, "free the lock after this time, such as 90m (default: until you free it)")
	flags.StringVar(&h.Why, "why", "", "the `reason`, for those who want the lock")
	flags.DurationVar(&h.Wait, "wait", 0, "wait for so long if somebody else has the lock")
	return command
}

// notMine is the error if a lock is not held by hand by who wants that.
func notMine(lock *fsm.LockView, hint string) error {
	who := "others wait for it"
	if len(lock.Holders) > 0 {
		who = "held by " + cli.Holding(&lock.Holders[0], time.Now())
	}
	return cli.Error(cli.ExitNotAcquired, fmt.Errorf("%s: %s%s", cli.Printable(lock.Name), who, hint))
}

func printHeld(out io.Writer, lock *fsm.LockView) error {
	if len(lock.Holders) == 0 { // somebody has freed it at once
		return cli.Error(cli.ExitFailure, fmt.Errorf("%s was held, and is free again: "+
			"another person has freed it, or the time --for has passed", cli.Printable(lock.Name)))
	}
	h, more := &lock.Holders[0], ""
	if !h.Ends() {
		more = fmt.Sprintf("It has no end: lockd free %s\n", cli.Printable(lock.Name))
	}
	_, err := fmt.Fprintf(out, "%s is held by %s\n%s", cli.Printable(lock.Name), cli.Holding(h, time.Now()), more)
	return err
}

func newFree() *cobra.Command {
	var f handFlags
	var force bool
	command := &cobra.Command{
		Use:   "free NAME",
		Short: "Free a lock that is held by hand",
		Long: `free frees the lock NAME that you hold by hand (lockd hold). The next in the queue gets it
at once. The lock of another person needs --force and, if the cluster has a policy, the
right to release. To take a lock away from a process, use lockd release.

It exits with 66 if nobody holds the lock, and with 75 if somebody else does. Then nothing
was changed.` + asHelp,
		Example: `  lockd free deploy
  lockd free deploy --force                 # whoever holds it by hand`,
		ValidArgsFunction: f.CompleteNames,
		RunE: func(command *cobra.Command, args []string) error {
			return f.use(command.Context(), 0, func(ctx context.Context, cluster byHand) error {
				freed, lock, err := cluster.Free(ctx, admin.Free{Name: args[0], By: f.person(), Force: force})
				switch {
				case errors.Is(err, lockapi.ErrUnknown):
					return fmt.Errorf("%w. The lock may be free: look with lockd show %s", err, args[0])
				case err != nil:
					return err
				case !freed && len(lock.Holders) == 0:
					return cli.Error(cli.ExitNotHeld, fmt.Errorf("nobody holds %q, so nothing was changed", args[0]))
				case !freed:
					return notMine(&lock, instead(&lock))
				case f.asJSON:
					return printJSON(command.OutOrStdout(), jsondoc.NewLock(lock))
				}
				_, err = fmt.Fprintf(command.OutOrStdout(), "freed %s, which was held by %s\n", cli.Printable(lock.Name), cli.Holding(&lock.Holders[0], time.Now()))
				return err
			})
		},
	}
	f.add(command)
	command.Flags().BoolVar(&force, "force", false, "also if another person holds it")
	return command
}

// instead says how to free a lock that is not one's own.
func instead(lock *fsm.LockView) string {
	if n, ok := admin.NoteOf(&lock.Holders[0]); ok && n.Operation == admin.NoteByHand {
		return "; --force frees it all the same"
	}
	return "; to take it away, use lockd release --force"
}
