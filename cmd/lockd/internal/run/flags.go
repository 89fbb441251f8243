package run

import (
	"errors"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/lockd/internal/child"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/lockapi"
)

// graceParts: the grace is at most a quarter of the TTL, and a tenth by default. With a
// longer one, commands would be ended during an election.
const graceParts, gracePartsDefault = 4, 10

type runFlags struct {
	cli.Service

	wait  optionalDuration
	least time.Duration
	quiet bool
	queue uint32
	dry   bool

	onDeadlock deadlockChoice
	ttl        time.Duration
	grace      optionalDuration

	request lockRequest
	path    string   // the command
	args    []string // of the command, its name first
}

const runHelp = `run acquires the lock NAME, runs COMMAND, and releases the lock when COMMAND has
ended. Without --wait it waits without a time limit; --wait 0 does not wait.

With --shared, others may hold NAME with --shared at the same time. With --permits,
NAME is a semaphore of --limit permits. If others give another limit, the smallest counts
while its user holds some. Several NAMEs are acquired together: while one is not free,
none is held, so runs that list the same names in another order do not deadlock. With
--need 1, any one of them is enough, whichever is free first.

COMMAND's environment has
  LOCKD_NAME     the (first) name
  LOCKD_TOKEN    its fencing token, a decimal number. Send it with every write, so
                 that the resource can reject a writer that has lost the lock
  LOCKD_GRANTS   all that are held, in JSON: [{"name":...,"token":"...","mode":...}]; mode
                 is exclusive, shared or permits (with "permits", their number)
  LOCKD_WITHIN   by which other lockd commands know these locks: lockd value NAME --set
                 leaves a value for the next holder, such as the last checkpoint

Machines that start the same job by their clocks do not start it at the same moment:
if it ends in a second, the next machine finds the lock free. With --at-least 1m nobody
gets it for a minute, and --wait 0 makes the others give up. Choose more than the clocks
may differ, and less than the time between two runs.

If the lock cannot be kept, COMMAND's process group gets SIGTERM, and SIGKILL
--grace later, before anybody else can be granted the lock. If run itself is stopped
or killed, a second process, lockd-guard, kills COMMAND in time (with --backend
local://, some milliseconds after the lock is free).

run forwards signals to COMMAND's process group. If a signal ends COMMAND, run also
ends the processes that COMMAND has started, before it releases the lock: SIGTERM, and
SIGKILL --grace later. If COMMAND exits by itself, they keep running, without the lock.

COMMAND is in the foreground of the terminal if run is the only process of its job. In
a pipeline or a script it gets the terminal when it needs it, to ask for a password
for example. Ctrl-Z stops COMMAND, then run. A stopped run does not renew the lock: it
is lost after --ttl, and COMMAND is killed before it can continue.

An ordinary user cannot kill programs that run as another user, such as sudo and other
set-uid programs. run warns about them, and exits with 74 if it loses the lock while
one may still run. Start run as that user instead: sudo lockd run NAME -- COMMAND.

Exit codes: that of COMMAND, or 128+n if signal n ended it. (If that was INT, QUIT or
TERM, run ends by the same signal, so that Ctrl-C also ends the script around it.)
  64  wrong command line, or the lock service has no such locks, or others use NAME as
      another kind of lock
  69  no node with a leader was found within 30 s (or --wait, if shorter), or no
      answer came within --wait (within 1 s for --wait 0), also of the Redis server
      that guards NAME: who holds the lock is unknown
  74  the lock was lost before COMMAND ended, whatever its own code
  75  not acquired in time: somebody else holds it
  76  a deadlock: an outer run, in whose COMMAND this one is, holds what others need
      before they release NAME. The message says who waits for whom
  126, 127  COMMAND cannot be executed, is not found`

func Command() *cobra.Command {
	var f runFlags
	command := &cobra.Command{
		Use:   "run [flags] NAME [NAME...] -- COMMAND [ARG...]",
		Short: "Run a command while locks are held",
		Long:  runHelp,
		Example: `  lockd run nightly-report -- ./report.sh
  lockd run --wait 0 --at-least 1m --quiet nightly-report -- ./report.sh   # once a night, from cron on several machines
  lockd run --wait 5m deploy -- sh -c 'make deploy FENCE=$LOCKD_TOKEN'
  lockd run --shared catalogue -- ./export.sh                       # together with other readers
  lockd run --permits 1 --limit 3 downloads -- ./fetch.sh           # three at a time
  lockd run accounts/1 accounts/2 -- ./transfer.sh                  # both or none
  lockd run --need 1 gpu/0 gpu/1 gpu/2 -- sh -c './train.sh $LOCKD_NAME'   # any one of them
  lockd run --backend local:///run/locks backup -- ./backup.sh      # on this machine, without a server`,
		Args: func(command *cobra.Command, args []string) error {
			return f.parse(args, command.ArgsLenAtDash())
		},
		ValidArgsFunction: f.completeNames,
		RunE: func(command *cobra.Command, _ []string) error {
			if err := f.validate(command.Flags().Changed); err != nil {
				return err
			}
			if f.dry {
				return cli.WithExitCode(f.dryRun(command.Context(), command.OutOrStdout()))
			}
			return cli.WithExitCode(run(command.Context(), &f, command.ErrOrStderr()))
		},
	}
	flags := command.Flags()
	flags.Var(&f.wait, "wait", "how long to wait for the lock; 0 does not wait (default: no limit)")
	flags.DurationVar(&f.least, "at-least", 0, "keep the lock for so long after it was acquired, also if COMMAND ends or this machine dies before")
	flags.Uint32Var(&f.queue, "max-waiters", 0, "do not wait if more than so many would wait then, this one included (default: no limit)")
	flags.Uint32Var(&f.request.need, "need", 0, "how many of the names are enough, the first ones that are free (default: all)")
	flags.BoolVar(&f.dry, "dry-run", false, "only say whether the lock would be free, and else who has it; exit with 0 or 75")
	flags.BoolVar(&f.quiet, "quiet", false, "say nothing if somebody else holds the lock: the exit code is 75 all the same")
	flags.Var(&f.onDeadlock, "on-deadlock", "what to do if the wait can never end, because somebody waits for a lock of an outer lockd run: refuse, or wait")
	flags.BoolVar(&f.request.shared, "shared", false, "allow others to hold the names with --shared at the same time")
	flags.Uint32Var(&f.request.permits, "permits", 0, "number of the semaphore's permits to hold; needs --limit")
	flags.Uint32Var(&f.request.limit, "limit", 0, "number of permits that the semaphore has in total")
	flags.DurationVar(&f.ttl, "ttl", lockapi.DefaultTTL, "if this machine crashes, others get the lock after this time, 500ms to 24h; below 4s an election may lose the lock (without effect for --backend local://, where a lock ends with its process)")
	flags.Var(&f.grace, "grace", "time between SIGTERM and SIGKILL when the lock is lost, at most a quarter of --ttl (default: a tenth)")
	f.AddFlags(command)
	return command
}

// parse splits NAME [NAME...] -- COMMAND [ARG...]. A dry run needs no command. dash is the number of words before --.
func (f *runFlags) parse(words []string, dash int) error {
	if f.dry && dash < 0 {
		dash = len(words) // no command is needed
	}
	switch {
	case dash < 0:
		return cli.Usagef("put -- before the command: lockd run NAME -- COMMAND [ARG...]")
	case dash == 0:
		return cli.Usagef("give a NAME before --")
	case len(words) == dash && !f.dry:
		return cli.Usagef("give a COMMAND after --")
	}
	f.request.names, f.args = words[:dash], words[dash:]
	return nil
}

// validate checks the flags and that the command can be executed, before the lock is
// acquired. given tells whether a flag was set, on the command line or in the environment.
func (f *runFlags) validate(given func(flag string) bool) error {
	if err := f.request.check(given("permits"), given("limit")); err != nil {
		return err
	}
	if err := cli.CheckTTL(f.ttl); err != nil {
		return err
	}
	if f.least < 0 || fsm.Duration(f.least) > fsm.MaxHoldMax {
		return cli.Usagef("--at-least %v: must be 0 to %v", f.least, time.Duration(fsm.MaxHoldMax))
	}
	if !f.grace.set {
		f.grace.value = f.ttl / gracePartsDefault
	}
	if longest := f.ttl / graceParts; f.grace.value > longest {
		return cli.Usagef("--grace %v: must be at most a quarter of --ttl, which is %v", f.grace.value, longest)
	}
	if err := f.Check(); err != nil {
		return err
	}
	if len(f.args) == 0 { // a dry run
		return nil
	}
	path, err := lookPath(f.args[0])
	if err != nil {
		return f.notExecuted(err)
	}
	f.path = path
	longest := func(string) lockapi.Token { return math.MaxUint64 }
	if err := child.Check(path, f.args, environment(f.request.held(longest), strings.Repeat("x", chainSizeMax))); err != nil {
		return f.notExecuted(err)
	}
	return nil
}

// completeNames completes the names of run, and leaves what follows -- to the shell.
func (f *runFlags) completeNames(command *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	// ArgsLenAtDash does not help: cobra parses with a -- of its own at the end.
	if slices.Contains(os.Args[:len(os.Args)-1], "--") {
		return nil, cobra.ShellCompDirectiveDefault
	}
	names, directive := f.CompleteNames(command, nil, prefix)
	taken := func(name string) bool { return slices.Contains(args, name) }
	return slices.DeleteFunc(names, taken), directive
}

// A deadlockChoice is what to do with a wait that can never end.
type deadlockChoice struct{ waits bool }

func (c *deadlockChoice) Set(text string) error {
	if text != "refuse" && text != "wait" {
		return errors.New("give refuse or wait")
	}
	c.waits = text == "wait"
	return nil
}

func (c *deadlockChoice) String() string {
	if c.waits {
		return "wait"
	}
	return "refuse"
}

func (c *deadlockChoice) Type() string { return "choice" }

// An optionalDuration is a duration that may not be set.
type optionalDuration struct {
	value time.Duration
	set   bool
}

func (p *optionalDuration) Set(text string) error {
	d, err := time.ParseDuration(text)
	if err == nil && d < 0 {
		err = errors.New("must not be negative")
	}
	p.value, p.set = d, true
	return err
}

func (p *optionalDuration) String() string {
	if !p.set {
		return ""
	}
	return p.value.String()
}

func (p *optionalDuration) Type() string { return "duration" }
