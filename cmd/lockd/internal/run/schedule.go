package run

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/views/jobview"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
)

// scheduleFlags make the run a tick of a scheduled job.
type scheduleFlags struct {
	cli.Schedule
	every    time.Duration
	replaces string
	force    bool
}

func (s *scheduleFlags) add(command *cobra.Command) {
	flags := command.Flags()
	flags.StringVar(&s.Expression, "schedule", "",
		"run once for each time of this cron `expression`, however many hosts try, and raise the alarm otherwise")
	flags.Var((*cli.Duration)(&s.every), "every",
		"like --schedule: run once in each such part of the day, counted from midnight")
	flags.StringVar(&s.replaces, "replaces", "", "change the job's schedule if it still is this `expression`")
	flags.BoolVar(&s.force, "force", false, "run a scheduled job now, even if it is not due")
	s.AddFlags(command)
	// From the environment, these would also apply to every run that the command starts.
	for _, name := range []string{"schedule", "every", "replaces", "force"} {
		flags.Lookup(name).Annotations = map[string][]string{cli.TypedOnly: {}}
	}
}

func (s *scheduleFlags) isSet() bool { return s.Expression != "" }

func (s *scheduleFlags) check(given func(flag string) bool) error {
	switch {
	case given("every") && given("schedule"):
		return cli.Usagef("use either --schedule or --every, not both")
	case given("every"):
		s.Expression = job.Every(s.every)
	case !given("schedule"):
		for _, flag := range []string{"tz", "within", "replaces", "force"} {
			if given(flag) {
				return cli.Usagef("--%s needs --schedule or --every", flag)
			}
		}
		return nil
	}
	if err := s.Check(); err != nil {
		return err
	}
	if given("wait") && !s.force {
		return cli.Usagef("omit --wait: a scheduled job exits immediately if another host runs it, " +
			"and otherwise waits for its lock until its window ends (--within)")
	}
	return nil
}

// tickError returns the outcome of a tick that does not run its command.
func (f *runFlags) tickError(
	ctx context.Context, b backend.Backend, client *lockapi.Client, e *lockapi.TickError,
) error {
	name := f.jobSpec().Name
	switch {
	case errors.Is(e, lockapi.ErrNotDue):
		return cli.Error(0, f.notDue(e))
	case !errors.Is(e, lockapi.ErrNotAcquired):
		return cli.Error(cli.ExitUsage, fmt.Errorf("%q: %w", name, e))
	}
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	why := "it did not get its lock in time"
	switch j, _ := client.Job(ctx, name); {
	case j != nil && j.Pause != nil && f.quiet && !f.job.manual: // an operator wants it skipped
		return cli.Error(int(f.busyExit), nil)
	case j != nil && jobview.Running(j) != nil:
		r := jobview.Running(j)
		why = fmt.Sprintf("an earlier run has been running for %s on %s",
			jobview.FormatDuration(r.Took), cli.Printable(r.Host))
	default:
		if lock, by, _, _ := f.heldBy(ctx, b); by != "" {
			why = fmt.Sprintf("%q is held by %s", lock, strings.TrimPrefix(by, "held by "))
		}
	}
	return cli.Error(int(f.busyExit), fmt.Errorf("%q: skipped the slot of %s: %s; see lockd jobs",
		name, f.schedule.Format(e.Slot), why))
}

// notDue explains a tick that has nothing to do, or returns nil because cron would mail that. A
// person always gets the reason, even from a crontab's line with --quiet.
func (f *runFlags) notDue(e *lockapi.TickError) error {
	if !f.job.manual && (f.quiet || e.Verdict != job.TickClosed) {
		return nil
	}
	why := "has succeeded"
	switch e.Verdict {
	case job.TickClaimed:
		why = "is already running, or waiting for its lock"
	case job.TickClosed:
		why = "could start only until " + f.schedule.Format(e.Deadline)
	default:
	}
	return fmt.Errorf("%q is not due: the slot of %s %s, and the next is %s; to run it now, use lockd run --force",
		f.jobSpec().Name, f.schedule.Format(e.Slot), why, f.schedule.Format(e.Next))
}
