package run

import (
	"errors"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/child"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/lockapi"
)

// When the lease expires, the grace period is at most a quarter of the TTL, and a tenth by default.
// A longer one would terminate commands during an ordinary election.
const graceParts, gracePartsDefault = 4, 10

// graceDefault is the grace period while the lease is being renewed, and the same as in Kubernetes.
const graceDefault = 30 * time.Second

type runFlags struct {
	cli.Service
	by       cli.Requester
	job      jobFlags
	schedule scheduleFlags
	resume   resumeFlag
	began    time.Time // before it connects, which can outlast a slot too

	wait       optionalDuration
	minHold    time.Duration
	quiet      bool
	maxWaiters uint32
	dry        bool
	busyExit   uint8

	leaveBackground bool

	onDeadlock deadlockChoice
	onWanted   signalFlag
	ttl        time.Duration
	grace      optionalDuration

	request lockRequest
	path    string   // the command
	args    []string // including the command's name
	unit    *unit    // nil unless run is a systemd service
}

const runHelp = `Acquire the named locks, run COMMAND, and release them when it and its
background processes have exited. Start a server that should outlive the lock
with setsid -f. To release as soon as COMMAND exits, pass --leave-background.

Examples:
  lockd run deploy -- ./deploy.sh
  lockd run --schedule '0 3 * * *' nightly -- ./report.sh          # for cron
  lockd run --permits 1 --limit 3 downloads -- ./fetch.sh          # 3 at a time
  lockd run --resume - -- ./export.sh <ticket                      # a worker

COMMAND gets the lock's name in LOCKD_NAME and its fencing token in LOCKD_TOKEN.
If the lock is lost, COMMAND is terminated before another client can acquire it.
Signals are forwarded to COMMAND alone; INT and QUIT go to its process group.
The run is recorded for lockd jobs. For crontab lines, see
` + docs.At + `docs/guide/cron.md
For signals, job control and setuid programs, see
` + docs.At + `docs/reference/lockd-run.md

Exit codes: COMMAND's own, 128+n if signal n killed it, or
  0    the job's slot has succeeded, is running elsewhere, or needs no run
  64   invalid command line or schedule, NAME is in use as another kind of lock,
       another command uses the job's name, or a clock is wrong
  66   --resume: the ticket has ended, which does not prove the work was done
  69   the service is unavailable, so the holder is unknown
  73   --resume: COMMAND has succeeded, but its lock might stay held
  74   the lock was lost before COMMAND exited
  75   another client holds the lock, or the job's slot has not succeeded and
       can no longer start (or --busy-exit)
  76   an enclosing lockd run holds the lock, --shared would wait for your own
       lockd hold, or waiting would deadlock
  77   the cluster's policy denies the request
  124  COMMAND was terminated after --max-run
  126  COMMAND cannot be executed
  127  COMMAND was not found`

// Command returns "lockd run".
func Command() *cobra.Command {
	f := runFlags{began: time.Now()}
	command := &cobra.Command{
		Use:   "run [flags] NAME [NAME...] -- COMMAND [ARG...]",
		Short: "Run a command while holding a lock",
		Long:  runHelp,
		Args: func(command *cobra.Command, args []string) error {
			return f.parse(args, command.ArgsLenAtDash())
		},
		ValidArgsFunction: f.completeNames,
		RunE: func(command *cobra.Command, _ []string) error {
			f.job.manual = cli.IsTerminal(os.Stdin) || cli.IsTerminal(command.ErrOrStderr())
			if err := f.readTicket(command.Flags().Changed, command.InOrStdin()); err != nil {
				return err
			}
			if err := f.validate(command.Flags().Changed); err != nil {
				f.reportNotStarted(command.Context(), err)
				return err
			}
			if f.dry {
				return cli.WithExitCode(f.dryRun(command.Context(), command.OutOrStdout()))
			}
			return cli.WithExitCode(run(command.Context(), &f, command.ErrOrStderr()))
		},
	}
	f.addFlags(command)
	command.SetFlagErrorFunc(flagError)
	cli.GroupFlags(command, []cli.FlagGroup{
		{Title: "What to acquire", Flags: "shared permits limit need resume"},
		{Title: "Waiting", Flags: "wait max-waiters on-deadlock busy-exit quiet dry-run"},
		{Title: "Holding", Flags: "ttl min-hold max-run grace leave-background on-wanted"},
		{Title: "Who holds it", Flags: "who why mine hold-key"},
		{Title: "Jobs", Flags: "job ok-exit keep-output"},
		{Title: "Schedules", Flags: "schedule every tz window attempts force"},
		{Title: "Connection", Flags: "endpoints endpoints-only backend config connect-timeout"},
		{Title: "Credentials", Flags: "ca cert key auth-token-file fleet-key-file fleet-other-key-file fleet-name"},
	}...)
	return command
}

func (f *runFlags) addFlags(command *cobra.Command) {
	flags := command.Flags()
	flags.Var(&f.wait, "wait", "how long to wait for the lock; 0 does not wait (default: no limit)")
	flags.DurationVar(&f.minHold, "min-hold", 0,
		"hold the lock at least this long, even if COMMAND exits or this host dies")
	flags.Uint32Var(&f.maxWaiters, "max-waiters", 0, "give up if the queue would be longer than this (default: no limit)")
	flags.Uint32Var(&f.request.need, "need", 0,
		"acquire only this many of the names, whichever are free first (default: all)")
	flags.BoolVar(&f.dry, "dry-run", false, "only report whether the lock is free, and exit with 0 or 75")
	flags.BoolVar(&f.quiet, "quiet", false,
		"print nothing if another client holds the lock, unless that makes a job miss a slot; nor for later ticks")
	flags.Uint8Var(&f.busyExit, "busy-exit", cli.ExitNotAcquired, "the exit `code` instead of 75")
	f.AddConnectTimeout(command)
	flags.Var(&f.onDeadlock, "on-deadlock", "what to do if waiting would deadlock: refuse or wait")
	flags.Var(&f.onWanted, "on-wanted",
		"send this signal, such as TERM or USR1, to COMMAND when another client waits for the lock, or on lockd ask")
	_ = command.RegisterFlagCompletionFunc("on-wanted", // fails only for an unknown flag
		cobra.FixedCompletions([]string{"HUP", "INT", "TERM", "USR1", "USR2"}, cobra.ShellCompDirectiveNoFileComp))
	flags.BoolVar(&f.request.shared, "shared", false, "acquire in shared mode, as a reader")
	flags.Uint32Var(&f.request.permits, "permits", 0, "number of semaphore permits to acquire; needs --limit")
	flags.Uint32Var(&f.request.limit, "limit", 0, "total number of permits of the semaphore")
	flags.DurationVar(&f.ttl, "ttl", lockapi.DefaultTTL, "how long the lock outlives a crash of this host, 500ms to "+
		"24h; below 4s, an election can cost the lock (ignored by local://)")
	flags.Var(&f.grace, "grace",
		"time until SIGKILL after --max-run, or for what a stopped COMMAND leaves behind (default 30s); "+
			"if the lock is being lost, at most a quarter of --ttl (default: a tenth)")
	flags.BoolVar(&f.leaveBackground, "leave-background", false,
		"end the run when COMMAND exits, although its background processes, such as a credential cache, still run")
	f.by.AddFlags(command)
	f.by.AddAcquireFlags(command, "run under your own lockd hold, with its saved key")
	f.resume.add(command)
	f.job.add(command)
	f.schedule.add(command)
	f.AddFlags(command)
}

// parse splits NAME [NAME...] -- COMMAND [ARG...]. dash is the number of words before --.
func (f *runFlags) parse(words []string, dash int) error {
	if f.resume.isSet {
		return f.parseResume(words, dash)
	}
	if dash == 0 && len(words) > 0 && strings.HasPrefix(words[0], "-") { // -- -NAME -- COMMAND
		dash = slices.Index(words[1:], "--")
		if dash >= 0 {
			dash++
			words = slices.Concat(words[:dash], words[dash+1:])
		}
	}
	if f.dry && dash < 0 {
		dash = len(words) // a dry run needs no command
	}
	switch {
	case dash < 0:
		return cli.Usagef("put -- before the command: lockd run NAME -- COMMAND [ARG...]")
	case dash == 0:
		return cli.Usagef("missing NAME before --")
	case len(words) == dash && !f.dry:
		return cli.Usagef("missing COMMAND after --")
	}
	f.request.names, f.args = words[:dash], words[dash:]
	return nil
}

// validate checks the flags, and that the command is executable, before any lock is acquired. given
// reports whether a flag was set on the command line or in the environment.
func (f *runFlags) validate(given func(flag string) bool) error {
	if err := f.request.check(given("permits"), given("limit")); err != nil {
		return err
	}
	if err := cli.CheckTTL(f.ttl); err != nil {
		return err
	}
	if f.minHold < 0 || api.Duration(f.minHold) > api.MaxHoldMax {
		return cli.Usagef("--min-hold %v: must be 0 to %v", f.minHold, time.Duration(api.MaxHoldMax))
	}
	if err := f.job.check(); err != nil {
		return err
	}
	if err := f.CheckConnectTimeout(); err != nil {
		return err
	}
	if err := f.Check(); err != nil {
		return err
	}
	if err := f.describeHolder(); err != nil {
		return err
	}
	if err := f.schedule.check(given); err != nil { // last, because reportNotStarted needs the other flags
		return scheduleError{err}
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
	if err := child.Check(path, f.args,
		f.Inherit(environment(f.request.held(longest), strings.Repeat("x", chainSizeMax), time.Now()))); err != nil {
		return f.notExecuted(err)
	}
	return nil
}

// gracePeriods returns the time between SIGTERM and SIGKILL when the lease expires, and while it is
// being renewed.
func (f *runFlags) gracePeriods() (expiring, renewed time.Duration) {
	if !f.grace.set {
		return f.ttl / gracePartsDefault, graceDefault
	}
	return min(f.grace.value, f.ttl/graceParts), f.grace.value
}

// completeNames completes the names of run, and leaves what follows -- to the shell.
func (f *runFlags) completeNames(
	command *cobra.Command, args []string, prefix string,
) ([]string, cobra.ShellCompDirective) {
	// ArgsLenAtDash is unreliable here, because cobra appends its own --.
	if slices.Contains(os.Args[:len(os.Args)-1], "--") {
		return nil, cobra.ShellCompDirectiveDefault
	}
	names, directive := f.CompleteNames(command, nil, prefix)
	taken := func(name string) bool { return slices.Contains(args, name) }
	return slices.DeleteFunc(names, taken), directive
}

// A deadlockChoice is the value of --on-deadlock.
type deadlockChoice struct{ waits bool }

func (c *deadlockChoice) Set(text string) error {
	if text != "refuse" && text != "wait" {
		return errors.New("must be refuse or wait")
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

// An optionalDuration is a duration that can be unset.
type optionalDuration struct {
	value time.Duration
	set   bool
}

func (p *optionalDuration) Set(text string) error {
	d, err := cli.ParseDuration(text)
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
