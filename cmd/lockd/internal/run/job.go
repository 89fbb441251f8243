package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/lockd/internal/child"
	"github.com/lockd-io/lockd/cmd/lockd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
)

// jobFlags describe the job of which the command is a run.
type jobFlags struct {
	name          string
	every, maxRun time.Duration
	keepOutput    bool
	manual        bool // a person is at the terminal
}

func (j *jobFlags) add(command *cobra.Command) {
	flags := command.Flags()
	flags.StringVar(&j.name, "job", "", "record the run under this `name` in lockd jobs (default: the first NAME)")
	flags.Var((*cli.Duration)(&j.every), "every",
		"run once per interval: do nothing if the job has succeeded in it, and make it late if it has not")
	flags.Var((*cli.Duration)(&j.maxRun), "max-run", "terminate COMMAND after this time, and exit with 124")
	flags.BoolVar(&j.keepOutput, "keep-output", false,
		"if COMMAND fails, keep the last 4 KiB of its output for lockd jobs; it then writes to a pipe")
}

func (j *jobFlags) check(minHold time.Duration) error {
	switch {
	case j.name != "" && !api.ValidName(j.name):
		return cli.Usagef("--job %q is not a valid name (%s)", j.name, api.LimitName)
	case j.every < 0 || api.Duration(j.every) > api.JobIntervalMax:
		return cli.Usagef("--every %v: must be 0 to 400d", j.every)
	case j.maxRun < 0 || api.Duration(j.maxRun) > api.JobIntervalMax:
		return cli.Usagef("--max-run %v: must be 0 to 400d", j.maxRun)
	case j.every > 0 && minHold > j.every:
		return cli.Usagef("--at-least %v would block the next run of --every %v: make it shorter than a tick",
			minHold, j.every)
	}
	return nil
}

func (f *runFlags) jobSpec() job.Spec {
	return job.Spec{
		Name: cmp.Or(f.job.name, f.request.names[0]), Every: f.job.every, MaxRun: f.job.maxRun, User: f.by.Who(),
		Why: f.by.Why(), Manual: f.job.manual,
	}
}

// isScheduled reports whether the flags mark an unattended run as a scheduler's tick. Other runs,
// such as deployments, are expected to find each other running.
func (f *runFlags) isScheduled() bool {
	return !f.job.manual && (f.job.every > 0 || f.job.name != "" || f.minHold > 0)
}

// acquireAsJob acquires the locks for a run. A service that has no jobs still provides the locks,
// unless the job depends on its history.
func (f *runFlags) acquireAsJob(ctx context.Context, locks *lockapi.All, stderr io.Writer) (*lockapi.Grant, error) {
	grant, err := f.acquireInTime(ctx, locks.WithJob(f.jobSpec()), f.isScheduled())
	switch {
	case !errors.Is(err, lockapi.ErrUnsupported):
		return grant, err
	case f.job.every > 0:
		return nil, fmt.Errorf("--every: %w", err)
	case f.job.name != "" || f.job.keepOutput:
		fmt.Fprintf(stderr, "lockd: warning: this run is not recorded: %v\n", err)
	}
	return f.acquireInTime(ctx, locks, false)
}

// notDue returns the outcome of a tick that has nothing to do. Cron would mail any output.
func (f *runFlags) notDue() error {
	if !f.job.manual || f.quiet {
		return cli.Error(0, nil)
	}
	return cli.Error(0, fmt.Errorf("%q is not due: it has succeeded in this interval; to run it anyway, omit --every",
		f.jobSpec().Name))
}

// overlapError describes the earlier tick's run because of which this tick is skipped.
func (f *runFlags) overlapError(ctx context.Context, client *lockapi.Client, overlap *lockapi.OverlapError) error {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	name, where := f.jobSpec().Name, ""
	if j, _ := client.Job(ctx, name); j != nil {
		for _, r := range j.Runs {
			if r.Token == overlap.Token {
				where = " on " + r.Host
			}
		}
	}
	return cli.Error(int(f.busyExit), fmt.Errorf("%q: skipped: an earlier run has been running for %s%s; see lockd jobs",
		name, job.FormatDuration(overlap.Running), where))
}

// reportNotStarted records that a scheduled command cannot be executed here, as with cron's short
// PATH. The lock is left to the hosts that can. Other commands are probably just mistyped.
func (f *runFlags) reportNotStarted(ctx context.Context, cause error) {
	code := cli.ExitCode(cause)
	if code != cli.ExitNoCommand && code != cli.ExitNoExecute || f.dry || !f.isScheduled() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, f.contactLimit())
	defer cancel()
	b, err := f.Open(ctx)
	if err != nil {
		return
	}
	defer b.Close()
	if client, err := f.newClient(b); err == nil {
		_ = client.ReportNotStarted(ctx, f.jobSpec(), f.minHold, cause) // the cause is printed either way
		_ = closeClient(client, closeTimeoutLost, nil)
	}
}

// endOf returns what the job's history says about a command that was started.
func endOf(result child.Result, output string) job.End {
	end := job.End{Result: job.Failed, Code: result.Code, Output: output}
	switch {
	case result.Lost:
		end.Result = job.Interrupted
	case result.TimedOut:
		end.Result = job.TimedOut
	case result.Signaled:
		end.Result, end.Code = job.Signaled, result.Code-128
	case result.Code == 0:
		end.Result = job.OK
	}
	return end
}

// finish reports the run's end and closes the client, which releases the lock.
func (f *runFlags) finish(client *lockapi.Client, grant *lockapi.Grant, end job.End, signals <-chan os.Signal) error {
	timeout := f.ttl
	switch {
	case end.Result == job.Interrupted:
		timeout = closeTimeoutLost
	case f.job.every > 0: // without the report, the job would run again
		timeout += f.contactLimit()
	}
	return withTimeout(timeout, signals, func(ctx context.Context) error { return client.FinishAndClose(ctx, grant, end) })
}
