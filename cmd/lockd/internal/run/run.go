// Package run implements "lockd run", which runs a command while holding locks.
//
// It acquires the locks (acquire.go, resume.go), describes them in the command's environment
// (request.go), and releases them afterwards, with the result for the job's history (job.go).
// Package child supervises the command. Under systemd, unit.go reports the service's state.
package run

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/child"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// closeTimeoutLost bounds closing the client after the lock was lost, when there is probably
// nothing to release.
const closeTimeoutLost = time.Second

// A fleet's last replica waits up to endingWait for the release, and the next cluster knows of no
// hold. So the command gets at most endingGrace, which leaves time to find that replica.
const (
	endingWait  = 15 * time.Second
	endingGrace = 10 * time.Second
)

// isEnding reports whether a grant was lost because the fleet's last replica is stopping.
func isEnding(loss error) bool { return errors.Is(loss, session.ErrEnding) }

func run(ctx context.Context, f *runFlags, stderr io.Writer) error {
	signals := make(chan os.Signal, 8)
	// Each of the fifty signals costs two thread switches, which the exit need not wait for.
	defer func() { go signal.Stop(signals) }()
	if how := child.Privileged(f.path); how != "" {
		fmt.Fprintf(stderr,
			"lockd: warning: %s is %s: it might keep running after the lock is lost; use sudo lockd run ... instead\n",
			f.args[0], how)
	}
	f.unit = openUnit(stderr)
	defer f.unit.close()
	b, err := f.openAndNotify(ctx, signals)
	if err != nil {
		return err
	}
	defer b.Close()
	client, err := f.newClient(b)
	if err != nil {
		return cli.Usagef("%w", err)
	}
	grant, err := f.acquire(ctx, b, client, signals, stderr)
	if err != nil {
		timeout := closeTimeoutLost
		if f.schedule.isSet() && cli.ExitCode(err) == int(f.busyExit) {
			timeout = f.ttl // a grant that came too late must not count as an attempt for lack of its report
		}
		_ = closeClient(client, timeout, signals) // the acquire's error is the one to report
		return err
	}
	return f.execute(b, grant, signals, stderr)
}

// openAndNotify opens the lock service and subscribes to signals, which takes a millisecond. A
// cluster connects meanwhile. Opening another service can block, and signals must interrupt that.
func (f *runFlags) openAndNotify(ctx context.Context, signals chan os.Signal) (backend.Backend, error) {
	if f.usesCluster() {
		defer child.Notify(signals)
		return f.Open(ctx)
	}
	child.Notify(signals)
	return f.openInTime(ctx, signals)
}

// newClient labels the session with the command's name, which says more in listings than "lockd".
func (f *runFlags) newClient(b backend.Backend) (*lockapi.Client, error) {
	return lockapi.New(b, lockapi.Options{
		TTL: f.ttl, Label: session.LabelFor(f.args[0]), WaitInDeadlocks: f.onDeadlock.waits, Logger: cli.NoLog(),
	})
}

// execute runs the command under the grant, and then closes the client.
func (f *runFlags) execute(b backend.Backend, grant *lockapi.Grant, signals chan os.Signal, stderr io.Writer) error {
	result, output, err := f.supervise(grant, signals, stderr)
	for len(signals) > 0 {
		<-signals // meant for the command; they must not interrupt the release
	}
	end := f.job.endOf(result, output.end())
	if f.resume.isSet && err == nil {
		result, end = resumedEnd(grant, result, end)
	}
	defer output.flush(signals)
	switch {
	case err != nil:
		err = f.notExecuted(err)
		end = job.End{Result: job.NotStarted, Output: err.Error()}
	case result.Lost:
		err = cli.Error(cli.ExitLost, fmt.Errorf("%s: lock lost (%s); %s %s",
			f.request, lossReason(b, grant), f.args[0], f.commandOutcome(result, end)))
	case result.TimedOut:
		err = cli.Error(cli.ExitTimedOut, fmt.Errorf("%s: %s was terminated after --max-run %v",
			f.request, f.args[0], f.job.maxRun))
	case result.Forced:
		fmt.Fprintf(stderr, "lockd: %s: processes that %s left behind were killed; --grace sets how long they get\n",
			f.request, f.args[0])
		err = cli.Error(128+int(syscall.SIGKILL), nil)
		if result.Signal == syscall.SIGINT && f.job.manual { // Ctrl-C must still end an enclosing script
			err = cli.SignalError(result.Signal, result.FromTerminal)
		}
	case result.CutShort:
		err = cli.Error(result.Code, fmt.Errorf("%s: the run has failed, because %s exited before its background "+
			"processes: end the script with wait, or pass --leave-background if they are no part of the work",
			f.request, f.args[0]))
	case result.Signal != 0:
		err = cli.SignalError(result.Signal, result.FromTerminal)
	case end.Result != job.OK && result.Code != 0:
		err = cli.Error(result.Code, nil)
	}
	failed := f.finish(grant, end, result, signals)
	if f.resume.isSet && end.Result == job.OK && errors.Is(failed, lockapi.ErrUnknown) {
		return cli.Error(cli.ExitNotFreed, fmt.Errorf("%s: %s has succeeded, but its lock might stay held for the ticket: "+
			"do not repeat the work, but free it with lockd run --resume TICKET_FILE -- true (%w)",
			f.request, f.args[0], failed))
	}
	if errors.Is(failed, lockapi.ErrLost) && !result.Lost {
		return cli.Error(cli.ExitLost, fmt.Errorf("%s: lock lost (the store no longer had it); %s had already ended",
			f.request, f.args[0]))
	}
	if failed != nil && !result.Lost {
		fate := "will expire"
		if f.resume.isSet {
			fate = "can be resumed again"
		}
		fmt.Fprintf(stderr, "lockd: %s: cannot release: the lock %s after its TTL: %v\n", f.request, fate, failed)
	}
	if failed != nil && f.schedule.isSet() && end.Result == job.OK {
		fmt.Fprintf(stderr, "lockd: %s: the success might not be recorded, so the job might run again\n", f.request)
	}
	return err
}

// supervise runs the command until it has ended. An error means that it was not started.
func (f *runFlags) supervise(
	grant *lockapi.Grant, signals <-chan os.Signal, stderr io.Writer,
) (_ child.Result, output *tee, err error) {
	files := [3]*os.File{os.Stdin, os.Stdout, os.Stderr}
	if f.job.keepOutput {
		if output, err = newTee(os.Stdout, os.Stderr); err != nil {
			return child.Result{}, nil, err
		}
		copy(files[1:], output.files[:])
	}
	held, chain := f.request.held(grant.TokenOf), grant.Chain()
	leaseGrace, grace := f.gracePeriods()
	result, err := child.Run(grant, child.Command{
		Path: f.path, Args: f.args, Env: f.unit.handOver(held, f.Inherit(environment(held, chain, grant.Slot()))),
		Mark:  chain[strings.LastIndexByte(chain, ' ')+1:],
		Files: files, Grace: grace, Limit: f.job.maxRun, LeaseGrace: leaseGrace, Signals: signals,
		Retained: isEnding, RetainedGrace: endingGrace,
		Wanted: f.wanted(grant), OnWanted: f.onWanted.signal,
		OKCodes: f.job.okExits, IsJob: f.isJob(), LeaveBackground: f.leaveBackground,
		Enclosed: isMainProcess() || child.IsContainerMain(),
		Warn:     func(text string) { fmt.Fprintf(stderr, "lockd: %s: %s\n", f.request, text) },
	})
	return result, output, err
}

// commandOutcome describes what happened to a command after its lock was lost.
func (f *runFlags) commandOutcome(result child.Result, end job.End) string {
	switch {
	case result.NotStarted:
		return "was not started"
	case result.StillRunning:
		return "MAY STILL RUN: this user is not allowed to kill it; use sudo lockd run ... instead"
	case f.isJob() && end.Result == job.OK:
		return "has succeeded all the same"
	}
	return "was ended"
}

// lossReason explains why a grant was lost, or was about to be.
func lossReason(b backend.Backend, grant *lockapi.Grant) string {
	if cause := grant.Err(); cause != nil {
		return strings.TrimPrefix(cause.Error(), lockapi.ErrLost.Error()+": ")
	}
	return "it could not be renewed in time" + storeDiagnosis(b)
}

// closeClient closes the client, which releases the lock. It gives up on a timeout or a signal, and
// the lock then expires after its TTL.
func closeClient(client *lockapi.Client, timeout time.Duration, signals <-chan os.Signal) error {
	return withTimeout(timeout, signals, client.Close)
}

// withTimeout calls do with a context that ends on a timeout or an interrupt.
func withTimeout(timeout time.Duration, signals <-chan os.Signal, do func(context.Context) error) error {
	ctx, stop := context.WithTimeout(context.Background(), timeout)
	defer stop()
	ctx, done := cancelOnSignal(ctx, signals, child.IsInterrupt)
	defer done()
	return do(ctx)
}

// lookPath finds a command. Like execvp, it falls back to default directories if PATH is unset.
func lookPath(command string) (string, error) {
	if _, set := os.LookupEnv("PATH"); !set && !strings.ContainsRune(command, filepath.Separator) {
		for _, dir := range []string{"/bin", "/usr/bin"} {
			if path, err := exec.LookPath(filepath.Join(dir, command)); err == nil {
				return path, nil
			}
		}
	}
	return exec.LookPath(command)
}

// notExecuted attaches the exit code that a shell would use, and a hint.
func (f *runFlags) notExecuted(err error) error {
	switch _, there := os.Stat(f.path); {
	case f.path == "" && !errors.Is(err, fs.ErrPermission) && strings.ContainsAny(f.args[0], " \t\n;|&<>"):
		err = fmt.Errorf("%w; to run a shell command line, use sh -c '...'", err)
	case errors.Is(err, syscall.ENOEXEC):
		err = fmt.Errorf("%w; a script needs a shebang line such as #!/bin/sh", err)
	case errors.Is(err, fs.ErrNotExist) && f.path != "" && there == nil:
		err = fmt.Errorf("%w; the interpreter in its first line does not exist", err)
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, exec.ErrNotFound) {
		return cli.Error(cli.ExitNoCommand, err)
	}
	return cli.Error(cli.ExitNoExecute, err)
}
