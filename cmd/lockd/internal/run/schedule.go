package run

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/jobs"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
)

// scheduleFlags make the run a tick of a scheduled job.
type scheduleFlags struct {
	jobs.Schedule
	every    time.Duration
	attempts uint8
	force    bool
}

func (s *scheduleFlags) add(command *cobra.Command) {
	flags := command.Flags()
	flags.StringVar(&s.Expression, "schedule", "",
		"run once for each time of this cron `expression`, however many hosts try, and raise the alarm otherwise")
	flags.Var((*cli.Duration)(&s.every), "every",
		"like --schedule: run once in each such part of the day, counted from midnight")
	flags.Uint8Var(&s.attempts, "attempts", 0,
		"start COMMAND at most this often for a slot, on all hosts; 1 means at most once (default: no limit)")
	flags.BoolVar(&s.force, "force", false, "run a scheduled job now, even if it is not due")
	s.AddFlags(command)
	// From the environment, these would also apply to every run that the command starts.
	for _, name := range []string{"schedule", "every", "attempts", "force"} {
		flags.Lookup(name).Annotations = map[string][]string{cli.TypedOnly: {}}
	}
}

func (s *scheduleFlags) isSet() bool { return s.Expression != "" }

func (s *scheduleFlags) check(given func(flag string) bool) error {
	switch {
	case given("every") && given("schedule"):
		return cli.Usagef("use either --schedule or --every, not both")
	case given("every"):
		s.Expression = "@every " + s.every.String()
	case !given("schedule"):
		for _, flag := range []string{"tz", "window", "attempts", "force"} {
			if given(flag) {
				return cli.Usagef("--%s needs --schedule or --every", flag)
			}
		}
		return nil
	}
	if err := s.Check(); err != nil {
		return err
	}
	switch {
	case given("attempts") && s.attempts == 0:
		return cli.Usagef("--attempts must be 1 to 255; omit it for no limit")
	case given("wait") && !s.force:
		return cli.Usagef("omit --wait: a scheduled job exits immediately if another host runs it, " +
			"and otherwise waits for its lock until its window ends (--window)")
	}
	return nil
}

// A scheduleError is a usage error about a schedule.
type scheduleError struct{ error }

func (e scheduleError) Unwrap() error { return e.error }

// tickError returns the outcome of a tick that does not run its command.
func (f *runFlags) tickError(
	ctx context.Context, b backend.Backend, client *lockapi.Client, e *lockapi.TickError,
) error {
	name := f.jobName()
	switch {
	case errors.Is(e, backend.ErrNotDue):
		return cli.Error(0, f.notDue(e))
	case !errors.Is(e, lockapi.ErrNotRun):
		return cli.Error(cli.ExitUsage, fmt.Errorf("%q: %w", name, e))
	}
	// A person always gets the reason, even from a crontab's line. And if the attempts are unknown,
	// no failed run has reported the slot.
	mayBeQuiet := !f.job.manual && (e.Verdict != job.TickExhausted || tickCause(e) == "")
	if mayBeQuiet && f.quiet && e.Verdict != job.TickDue { // every later tick would repeat it
		return cli.Error(int(f.busyExit), nil)
	}
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	j, _ := client.InspectJob(ctx, name)
	if mayBeQuiet && j.Pause != nil && (f.quiet || e.Verdict != job.TickDue) { // an operator wants this
		return cli.Error(int(f.busyExit), nil)
	}
	return cli.Error(int(f.busyExit), fmt.Errorf("%q: did not run the slot of %s: %s",
		name, f.schedule.Format(e.Slot), f.whyNotRun(ctx, b, &j, e)))
}

// whyNotRun explains a tick that leaves its slot without a success. j can be empty.
func (f *runFlags) whyNotRun(ctx context.Context, b backend.Backend, j *job.Info, e *lockapi.TickError) string {
	const force = "; to run it now, use lockd run --force"
	switch {
	case e.Verdict == job.TickClosed:
		return "it could start only until " + f.schedule.Format(e.Deadline) + force
	case e.Verdict == job.TickExhausted && tickCause(e) != "":
		return tickCause(e) + force
	case e.Verdict == job.TickExhausted:
		return fmt.Sprintf("it has used up --attempts %d without a success%s", f.schedule.attempts, force)
	case e.Verdict == job.TickForgotten:
		return "the job was forgotten while this tick waited"
	case jobview.Running(j) != nil:
		r := jobview.Running(j)
		return fmt.Sprintf("an earlier run has been running for %s on %s; see lockd jobs",
			jobview.FormatDuration(r.Took), cli.Printable(r.Host))
	}
	if lock, by, _, _ := f.heldBy(ctx, b); by != "" {
		return fmt.Sprintf("%q is held by %s; see lockd jobs", lock, strings.TrimPrefix(by, "held by "))
	}
	return "it did not get its lock in time; see lockd jobs"
}

// tickCause returns the backend's explanation of a verdict, or "".
func tickCause(e *lockapi.TickError) string {
	if tick, ok := errors.AsType[*backend.TickError](e.Unwrap()); ok {
		return tick.Result().Cause
	}
	return ""
}

// notDue explains a tick that has nothing to do, or returns nil because cron would mail that. A
// person always gets the reason, even from a crontab's line with --quiet.
func (f *runFlags) notDue(e *lockapi.TickError) error {
	if !f.job.manual && (f.quiet || e.Verdict != job.TickPredates) {
		return nil
	}
	why := "has succeeded"
	switch e.Verdict {
	case job.TickClaimed:
		why = "is already running, or waiting for its lock"
	case job.TickSkipped:
		why = "began during an earlier run, within its --max-run"
	case job.TickPredates:
		why = "was over before the job had this schedule"
	default:
	}
	return fmt.Errorf("%q is not due: the slot of %s %s, and the next is %s; to run it now, use lockd run --force",
		f.jobName(), f.schedule.Format(e.Slot), why, f.schedule.Format(e.Next))
}
