package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/child"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobclient"
)

// jobFlags describe the job of which the command is a run.
type jobFlags struct {
	name       string
	maxRun     time.Duration
	okExits    []int
	keepOutput bool
	manual     bool // there is a terminal, and perhaps a person
}

func (j *jobFlags) add(command *cobra.Command) {
	flags := command.Flags()
	flags.StringVar(&j.name, "job", "",
		"make this a run of the job `name`, whose failures need attention (with a schedule, default: the first NAME)")
	flags.IntSliceVar(&j.okExits, "ok-exit", nil, "further exit `codes` that count as success, and become 0")
	flags.Var((*cli.Duration)(&j.maxRun), "max-run", "terminate COMMAND after this time, and exit with 124")
	flags.BoolVar(&j.keepOutput, "keep-output", false,
		"if COMMAND fails, keep the last 4 KiB of its output for lockd jobs; it then writes to a pipe")
}

func (j *jobFlags) check() error {
	switch {
	case j.name != "" && !api.ValidName(j.name):
		return cli.Usagef("--job %s is not a valid name (%s)", usertext.Quote(j.name), api.LimitName)
	case j.maxRun < 0 || api.Duration(j.maxRun) > api.JobIntervalMax:
		return cli.Usagef("--max-run %v: must be 0 to 400d", j.maxRun)
	case slices.ContainsFunc(j.okExits, func(code int) bool { return code < 0 || code > math.MaxUint8 }):
		return cli.Usagef("--ok-exit: exit codes are 0 to 255")
	}
	return nil
}

func (f *runFlags) jobName() string { return cmp.Or(f.job.name, f.request.names[0]) }

func (f *runFlags) jobSpec() job.Spec {
	var spec job.Spec
	if s := &f.schedule; s.isSet() {
		spec = s.Spec()
		spec.Attempts = int(s.attempts)
	}
	spec.MaxRun, spec.Work = f.job.maxRun, f.work()
	spec.Process = &job.Process{Manual: f.job.manual, HistoryOnly: !f.isJob()}
	if spec.MaxRun > 0 {
		_, spec.Process.Grace = f.gracePeriods()
	}
	return spec
}

func (f *runFlags) jobHandle(client *lockapi.Client, spec job.Spec) *lockapi.Job {
	return client.Job(f.jobName(), spec).WithNote(f.by.Who(), f.by.Why())
}

// work describes what a tick would do, so that two lines of a crontab that share a lock do not pass
// for one job. With --job, the user has said which runs belong together.
func (f *runFlags) work() string {
	if f.job.name != "" {
		return ""
	}
	dir, _ := os.Getwd() // a relative command means something else in each
	return fmt.Sprintf("%q %q %q %d", f.request.names, f.args, dir, os.Getuid())
}

// isJob reports whether the run declares itself a job. Others, such as services and deployments,
// are recorded but not judged.
func (f *runFlags) isJob() bool { return f.schedule.isSet() || f.job.name != "" }

// acquireAsJob acquires the locks for a run, within --wait. A service that has no jobs still
// provides the locks, unless the job depends on its history.
func (f *runFlags) acquireAsJob(
	ctx context.Context, client *lockapi.Client, locks *lockapi.All, hasJobs bool, stderr io.Writer,
) (*lockapi.Grant, error) {
	if f.wait.set {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, cmp.Or(f.wait.value, f.ConnectTimeout()))
		defer cancel()
	}
	options := lockapi.StartOptions{Locks: locks, Force: f.schedule.force, Try: f.wait.set && f.wait.value == 0}
	grant, err := f.jobHandle(client, f.jobSpec()).Start(ctx, options)
	var granted time.Time
	if grant != nil {
		granted = grant.Slot()
	}
	if !options.Force && jobclient.EndsInLaterSlot(f.began, granted, err) {
		fmt.Fprintf(stderr, "lockd: warning: %q has waited until a later slot, so its own might not have run\n",
			f.jobName())
	}
	switch {
	case hasJobs, !errors.Is(err, lockapi.ErrUnsupported):
		return grant, err
	case f.schedule.isSet():
		return nil, fmt.Errorf("a schedule: %w", err)
	case f.job.name != "" || f.job.keepOutput:
		fmt.Fprintf(stderr, "lockd: warning: this run is not recorded: %v\n", err)
	}
	if options.Try {
		return locks.TryAcquire(ctx)
	}
	return locks.Acquire(ctx)
}

// reportNotStarted leaves a trace of a job whose schedule is invalid, or whose command cannot be
// executed here, as with cron's short PATH: cron might discard the error. The lock is left to the
// hosts that can. Other commands are probably just mistyped.
func (f *runFlags) reportNotStarted(ctx context.Context, cause error) {
	_, isSchedule := errors.AsType[scheduleError](cause)
	code := cli.ExitCode(cause)
	if !isSchedule && code != cli.ExitNoCommand && code != cli.ExitNoExecute || f.dry || !f.isJob() {
		return
	}
	spec := f.jobSpec()
	spec.Work = "" // it has done none
	if spec.Window < 0 || api.Duration(spec.Window) > api.JobIntervalMax {
		spec.Window = 0 // or the report would be invalid too
	}
	limit := f.ConnectTimeout()
	if f.job.manual { // a person might be waiting for the error
		limit = min(limit, quietMax)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	b, err := f.Open(ctx)
	if err != nil {
		return
	}
	defer b.Close()
	if client, err := f.newClient(b); err == nil {
		options := lockapi.StartOptions{Force: f.schedule.force}
		_ = f.jobHandle(client, spec).ReportNotStarted(ctx, options, cause) // the cause is printed either way
		_ = closeClient(client, closeTimeoutLost, nil)
	}
}

// endOf returns what the job's history says about a command that was supervised. A command that
// was told to exit has not succeeded, whatever its code. One that finished undisturbed has, even if
// the lock was lost meanwhile, or the work would be done again.
func (j *jobFlags) endOf(result child.Result, output string) job.End {
	end := job.End{Result: job.Failed, Code: result.Code, Output: output}
	isOK := result.Code == 0 || !result.Signaled && slices.Contains(j.okExits, result.Code)
	switch {
	case result.NotStarted:
		end = job.End{Result: job.NotStarted, Output: "the lock was lost before the command could start"}
	case isOK && !result.Stopped && !result.Forced && !result.TimedOut && !result.StillRunning:
		end.Result = job.OK
	case result.Lost:
		end.Result = job.Interrupted
	case result.TimedOut:
		end.Result = job.TimedOut
	case result.Forced:
		end.Result, end.Code = job.Signaled, int(syscall.SIGKILL)
	case result.Stopped:
		end.Result = job.Stopped
	case result.Signaled:
		end.Result, end.Code = job.Signaled, result.Code-128
	}
	return end
}

// finish reports the run's end and closes the client, which releases the lock. If a process of the
// command might still run, the lock is left to expire instead. That gives a service manager, which
// can kill the process, the time to do so.
func (f *runFlags) finish(grant *lockapi.Grant, end job.End, result child.Result, signals <-chan os.Signal) error {
	//fault:run-releases-under-command false
	if result.StillRunning {
		return nil
	}
	timeout := f.ttl
	switch {
	case f.schedule.isSet() && (!result.Lost || end.Result == job.OK): // without the report, the job would run again
		timeout += f.ConnectTimeout()
	case f.resume.isSet && end.Result == job.OK: // only this process can free the lock, even after its session
		timeout += f.ConnectTimeout()
	case isEnding(grant.Err()):
		timeout = min(timeout, endingWait)
	case result.Lost:
		timeout = closeTimeoutLost
	}
	return withTimeout(timeout, signals, func(ctx context.Context) error {
		return grant.FinishAndClose(ctx, end)
	})
}
