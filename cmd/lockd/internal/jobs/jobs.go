// Package jobs implements lockd jobs, and the flags of a schedule, which lockd run shares.
package jobs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

const jobsHelp = `List the jobs, those that need attention first: failed, hung, late,
stopped or misconfigured. With NAME, show its runs, the ticks that were refused,
and the output of its last failures.

Jobs are runs with --schedule, --every or --job, and names with an expectation.
Every other lockd run is recorded under its first lock, but raises no alarm, and
is listed only with --all. To pause a job, use lockd hold. For one that is named
like a subcommand, write lockd jobs -- NAME. See
` + docs.At + `docs/guide/cron.md

Exits with 65 if --check is set and a job needs attention, and with 66 if there
is no job NAME, or if --check finds no job to check.`

type jobsFlags struct {
	cli.Service
	asJSON bool
	check  bool
	all    bool
	prefix string
}

// Command returns lockd jobs, with its subcommands.
func Command() *cobra.Command {
	var f jobsFlags
	command := &cobra.Command{
		Use:   "jobs [NAME]",
		Short: "Show whether scheduled jobs have run, and how they ended",
		Long:  jobsHelp + cli.ReadHelp + cli.ReadLocalHelp,
		Example: `  lockd jobs
  lockd jobs nightly                  # its runs, and why they failed
  lockd jobs --check --prefix billing/
  lockd jobs --json | jq -r 'select(.needs_attention) | .name'`,
		ValidArgsFunction: f.CompleteJobs,
		RunE: func(command *cobra.Command, args []string) error {
			if len(args) > 0 && f.prefix != "" {
				return cli.Usagef("use either NAME or --prefix, not both")
			}
			return f.withClient(command.Context(), f.Read, func(ctx context.Context, client *lockapi.Client) error {
				if len(args) > 0 {
					return f.show(ctx, client, args[0], command.OutOrStdout())
				}
				return f.list(ctx, client, command.OutOrStdout())
			})
		},
	}
	f.AddFlags(command)
	command.Flags().BoolVar(&f.asJSON, "json", false, "print one JSON object per job")
	command.Flags().BoolVar(&f.check, "check", false,
		"exit with 65 if a job needs attention, and with 66 if there is none")
	command.Flags().BoolVar(&f.all, "all", false, "also list the runs that are not jobs")
	command.Flags().StringVar(&f.prefix, "prefix", "", "only the jobs whose names begin with `PREFIX`")
	cli.AllowEmpty(command.Flags(), "prefix")
	command.AddCommand(newSchedule(), newExpect(), newForget())
	return command
}

func newSchedule() *cobra.Command {
	var f jobsFlags
	var s Schedule
	command := &cobra.Command{
		Use:   "schedule NAME EXPRESSION",
		Short: "Set or change a job's schedule",
		Long: `Give the job NAME a schedule, as in lockd run --schedule, and keep its history.
This also ends an alarm about rejected ticks or two schedules.

A job adopts the schedule of its ticks. Set it in advance to get an alarm even
if the first tick never comes, and none for the slots of the old schedule.
lockd does not start the job.`,
		Example: `  lockd jobs schedule nightly '30 4 * * *' --tz Europe/Berlin
  lockd jobs schedule sync '@every 15m'      # for lockd run --every 15m`,
		ValidArgsFunction: f.CompleteJobs,
		RunE: func(command *cobra.Command, args []string) error {
			s.Expression = args[1]
			if err := s.Check(); err != nil {
				return err
			}
			done := fmt.Sprintf("has the schedule %q in %s", s.Expression, s.TZ)
			return f.change(command, args[0], done, func(ctx context.Context, client *lockapi.Client) error {
				return client.ScheduleJob(ctx, args[0], s.Spec())
			})
		},
	}
	s.AddFlags(command)
	f.AddFlags(command)
	return command
}

func newExpect() *cobra.Command {
	var f jobsFlags
	command := &cobra.Command{
		Use:   "expect NAME DURATION",
		Short: "Raise the alarm if a job has not succeeded for some time",
		Long: `Make the job NAME late whenever its last success is older than DURATION. This
is for jobs without a schedule, such as one that each upload triggers, and works
even if it has never run. A DURATION of 0 removes the expectation.`,
		Example:           "  lockd jobs expect import 26h",
		ValidArgsFunction: f.CompleteJobs,
		RunE: func(command *cobra.Command, args []string) error {
			d, err := cli.ParseDuration(args[1])
			if err != nil || d < 0 || api.Duration(d) > api.JobIntervalMax {
				return cli.Usagef("DURATION %s: must be 0 to 400d, such as 26h or 8d", args[1])
			}
			done := "will be late after " + jobview.FormatDuration(d) + " without a success"
			if d == 0 {
				done = "has no expectation"
			}
			return f.change(command, args[0], done, func(ctx context.Context, client *lockapi.Client) error {
				return client.ExpectJob(ctx, args[0], d)
			})
		},
	}
	f.AddFlags(command)
	return command
}

func newForget() *cobra.Command {
	var f jobsFlags
	command := &cobra.Command{
		Use:   "forget NAME",
		Short: "Delete a retired job's history and alarm",
		Long: `Delete the job NAME with its history and its schedule, and end the ticks
that wait for its lock. No lock is released.

Remove the job from every crontab first. Its next tick would create it again, and
run it even if it has just succeeded. Exits with 66 if there is no such job.`,
		Example:           "  lockd jobs forget old-report",
		ValidArgsFunction: f.CompleteJobs,
		RunE: func(command *cobra.Command, args []string) error {
			return f.change(command, args[0], "is forgotten", func(ctx context.Context, client *lockapi.Client) error {
				return client.ForgetJob(ctx, args[0])
			})
		},
	}
	f.AddFlags(command)
	return command
}

type backendFunc = func(context.Context, backend.Backend) error

// withClient calls do with a client of the backend that open provides.
func (f *jobsFlags) withClient(
	ctx context.Context, open func(context.Context, backendFunc) error, do func(context.Context, *lockapi.Client) error,
) error {
	return open(ctx, func(ctx context.Context, b backend.Backend) error {
		client, err := lockapi.New(b, lockapi.Options{Label: session.LabelFor("lockd jobs"), Logger: cli.NoLog()})
		if err != nil {
			return err
		}
		defer client.Close(ctx)
		return do(ctx, client)
	})
}

// jobChangeTimeout outlasts an election.
const jobChangeTimeout = 30 * time.Second

func (f *jobsFlags) change(
	command *cobra.Command, name, done string, do func(context.Context, *lockapi.Client) error,
) error {
	ctx, cancel := context.WithTimeout(command.Context(), jobChangeTimeout)
	defer cancel()
	return f.withClient(ctx, f.Use, func(ctx context.Context, client *lockapi.Client) error {
		err := do(ctx, client)
		if errors.Is(err, lockapi.ErrNoJob) {
			return noSuchJob(name)
		}
		if err == nil {
			_, err = fmt.Fprintf(command.OutOrStdout(), "%q %s\n", name, done)
		}
		return err
	})
}

func noSuchJob(name string) error {
	return cli.Error(cli.ExitNotHeld, fmt.Errorf("there is no job %q: lockd jobs lists them", name))
}

func (f *jobsFlags) list(ctx context.Context, client *lockapi.Client, out io.Writer) error {
	all, err := jobview.ByAttention(client.ListJobs(ctx, f.prefix))
	if !f.all {
		all = slices.DeleteFunc(all, func(j job.Info) bool { return !j.Judged })
	}
	if err == nil && (len(all) > 0 || !f.check) {
		err = printJobs(out, all, f.asJSON, time.Local)
	}
	if err != nil {
		return err
	}
	return f.verdict(all...)
}

func (f *jobsFlags) show(ctx context.Context, client *lockapi.Client, name string, out io.Writer) error {
	j, err := client.InspectJob(ctx, name)
	switch {
	case errors.Is(err, lockapi.ErrNoJob):
		return noSuchJob(name)
	case err != nil:
		return err
	}
	if err := printJob(out, &j, f.asJSON, time.Local); err != nil {
		return err
	}
	return f.verdict(j)
}

// verdict returns the result of --check. A mistyped prefix must not pass as "all is well".
func (f *jobsFlags) verdict(worstFirst ...job.Info) error {
	switch {
	case !f.check:
		return nil
	case len(worstFirst) == 0 && f.prefix != "":
		return cli.Error(cli.ExitNotHeld,
			fmt.Errorf("no job begins with %s: lockd jobs lists them", usertext.Quote(f.prefix)))
	case len(worstFirst) == 0:
		return cli.Error(cli.ExitNotHeld, errors.New("there is no job to check: none has run, or has a schedule"))
	case worstFirst[0].NeedsAttention:
		return cli.Error(cli.ExitProblemsFound, nil)
	}
	return nil
}
