package run

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/child"
	"github.com/lockd-io/lockd/cmd/lockd/internal/jobs"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
)

// dryRunFlags has a use of every flag of run, other than those that select the service.
var dryRunFlags = []string{
	"--wait 1s", "--min-hold 1m", "--max-waiters 1", "--need 1", "--quiet", "--busy-exit 3", "--connect-timeout 1m",
	"--on-deadlock wait", "--on-wanted TERM", "--shared", "--permits 1 --limit 2", "--ttl 1m",
	"--grace 1s", "--who anna", "--why test", "--hold-key k", "--mine", "--job j", "--every 1d", "--max-run 1h",
	"--leave-background",
	"--keep-output", "--dry-run", "--ok-exit 24", "--schedule @daily --tz UTC --window 1h --attempts 1 --force",
}

// A dry run sends no command and starts none, with any flag, even if its command cannot start.
func TestDryRunChangesNothing(t *testing.T) {
	var connection cobra.Command
	new(cli.Service).AddFlags(&connection)
	listed := append(strings.Fields(strings.Join(dryRunFlags, " ")), "--resume") // which refuses --dry-run
	Command().Flags().VisitAll(func(f *pflag.Flag) {
		if connection.Flags().Lookup(f.Name) == nil && !slices.Contains(listed, "--"+f.Name) {
			t.Errorf("add --%s to dryRunFlags", f.Name)
		}
	})
	for _, flags := range dryRunFlags {
		for program, code := range map[string]int{"false": 0, "/no/such": cli.ExitNoCommand, "/": cli.ExitNoExecute} {
			line := "--dry-run " + flags + " a/ -- " + program
			b := newFakeService(t, fault{before: func(c api.Command) error {
				t.Errorf("%s sends %v", line, c.Op)
				return nil
			}})
			output, err := execute(t, b, line, "")
			wantExit(t, err, output, code, "")
		}
	}
}

// A jobService outlives the runs, each of which closes its backend.
type jobService struct {
	*mem.Backend
	t *testing.T
}

func newJobService(t *testing.T) jobService {
	b := mem.New()
	t.Cleanup(func() { _ = b.Close() })
	return jobService{b, t}
}

func (s jobService) run(line, script string, code int, pattern string) {
	s.t.Helper()
	b := s.Another()
	defer b.Close()
	output, err := execute(s.t, b, "--ttl 1h "+line, script)
	wantExit(s.t, err, output, code, pattern)
}

// runs returns a job's runs, latest first.
func (s jobService) runs(name string) []job.Run {
	s.t.Helper()
	j, err := newClient(s.t, s.Backend).InspectJob(s.t.Context(), name)
	if errors.Is(err, lockapi.ErrNoJob) {
		return nil
	}
	require.NoError(s.t, err)
	return j.Runs
}

func TestEveryEndIsRecorded(t *testing.T) {
	for _, c := range []struct {
		line, script string
		code         int
		outcome      string // of the job j; "" if there is none
	}{
		{"j other", "true", 0, "ok"},
		{"--job j a", "exit 3", 3, "exit 3"},
		{"j", "exit 137", 137, "exit 137"},
		{"j", "kill -KILL $$", 137, "killed by signal 9"},
		{"--max-run 1ms --grace 10ms j", "exec sleep 600", cli.ExitTimedOut, "time limit of 1ms"},
		{"--every 1d j -- /no/such", "", cli.ExitNoCommand, "could not start"},
		{"--ok-exit 3,24 j", "exit 24", 0, "ok"},
		{"--ok-exit 137 j", "kill -KILL $$", 137, "killed by signal 9"},
		{"--job j a -- /", "", cli.ExitNoExecute, "could not start"},
		{"j -- /no/such", "", cli.ExitNoCommand, ""},
		{"--every 1m --min-hold 1m j", "true", 0, "ok"},
		{"--every 1m --wait 0 j", "true", cli.ExitUsage, "could not start"},
		{"--every 1m --attempts 0 j", "true", cli.ExitUsage, "could not start"},
		{"--every 1m --window 401d j", "true", cli.ExitUsage, "could not start"},
		{"--every 401d j", "true", cli.ExitUsage, ""},
		{"--max-run 401d j", "true", cli.ExitUsage, ""},
	} {
		t.Run(c.line, func(t *testing.T) {
			s := newJobService(t)
			s.run(c.line, c.script, c.code, "")
			got := ""
			for _, r := range s.runs("j") {
				got += jobview.Outcome(&r)
			}
			if got != c.outcome {
				t.Errorf("recorded %q, want %q", got, c.outcome)
			}
		})
	}
}

// A command that has done its work must not run again because its lock was lost a moment earlier.
func TestEndAfterALoss(t *testing.T) {
	flags := jobFlags{okExits: []int{24}}
	for result, want := range map[child.Result]job.Result{
		{Lost: true}:                            job.OK,
		{Lost: true, Code: 24}:                  job.OK,
		{Lost: true, Forced: true}:              job.Interrupted,
		{Lost: true, Stopped: true}:             job.Interrupted,
		{Lost: true, Code: 1}:                   job.Interrupted,
		{Lost: true, Code: 143, Signaled: true}: job.Interrupted,
		{Lost: true, TimedOut: true}:            job.Interrupted,
		{Lost: true, StillRunning: true}:        job.Interrupted,
		{Lost: true, NotStarted: true}:          job.NotStarted,
	} {
		if got := flags.endOf(result, "").Result; got != want {
			t.Errorf("%+v is recorded as %s; want %s", result, got, want)
		}
	}
}

// Two lines of a crontab that share a lock are not one job, unless they say so.
func TestOtherCommandIsAnError(t *testing.T) {
	const yearly = "--schedule @yearly --window 400d --tz UTC "
	s := newJobService(t)
	s.run(yearly+"db -- true", "", 0, "")
	s.run(yearly+"db -- true", "", 0, "^exit code 0$")
	s.run(yearly+"--quiet db -- true again", "", cli.ExitUsage, "different work under one name")
	s.run(yearly+"db tape -- true again", "", cli.ExitUsage, "different work under one name")
	s.run(yearly+"--job backup db", "echo backup", 0, "^backup\n$")
	s.run(yearly+"--job backup db", "echo again", 0, "^exit code 0$")
}

func TestInvalidScheduleLeavesATrace(t *testing.T) {
	const otherZone = "Pacific/Marquesas" // no host's
	t.Setenv("CRON_TZ", otherZone)
	for line, message := range map[string]string{
		"--schedule daily --tz UTC j":       "invalid schedule",
		"--every 1h --tz Europe/Atlantis j": "unknown time zone",
		"--every 1h j":                      "CRON_TZ=" + otherZone + " is not this host's time zone",
	} {
		s := newJobService(t)
		s.run(line, "echo ran", cli.ExitUsage, message)
		j, err := newClient(t, s.Backend).InspectJob(t.Context(), "j")
		require.NoError(t, err)
		require.NotNil(t, j, line+": want a misconfigured job")
		require.Equal(t, job.StateMisconfigured, j.State, line+": want a misconfigured job")
	}
	newJobService(t).run("--schedule @yearly --window 400d --tz UTC j", "echo ran", 0, "^ran\n$")
}

// A job is due until it succeeds. After that a tick is silent, because cron would mail any output.
func TestTickRunsOnlyWhenDue(t *testing.T) {
	s := newJobService(t)
	s.run("--schedule @yearly --window 400d --job j j", "exit 1", 1, "")
	s.run("--schedule @yearly --window 400d --job j j", "echo ran", 0, "^ran\n$")
	s.run("--schedule @yearly --window 400d --job j j", "echo ran", 0, "^exit code 0$")
	s.run("--who anna --why again j", "echo ran", 0, "^ran\n$")
	if runs := s.runs("j"); len(runs) != 3 || runs[0].Who != "anna" || runs[0].Why != "again" {
		t.Errorf("runs %+v, want three, the last by anna", runs)
	}
}

// A slot that an earlier run blocks for its whole window is reported, even with --quiet.
func TestOverlappingTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newJobService(t).Backend
		f := runFlags{quiet: true, busyExit: 9}
		f.schedule.Schedule = jobs.Schedule{Expression: "* * * * *", TZ: "UTC"}
		f.request.names = []string{"j"}
		_, err := f.jobHandle(newClient(t, b), f.jobSpec()).Start(t.Context(), lockapi.StartOptions{})
		require.NoError(t, err)
		time.Sleep(2 * time.Minute)
		_, err = f.acquireLocks(t.Context(), b, newClient(t, b), io.Discard)
		wantExit(t, err, "", 9, `did not run the slot of today 00:02 UTC: an earlier run has been running for 3m on `)
	})
}

// The command discards the library's log, so it must warn by itself.
func TestTickWarnsOfALaterSlot(t *testing.T) {
	for delay, warns := range map[time.Duration]bool{time.Second: false, time.Minute: true} {
		synctest.Test(t, func(t *testing.T) {
			b := newJobService(t).Backend
			f := runFlags{quiet: true, began: time.Now()} // virtual time begins with a slot
			f.schedule.Schedule = jobs.Schedule{Expression: "* * * * *", TZ: "UTC"}
			f.request.names = []string{"j"}
			time.Sleep(delay)
			var stderr strings.Builder
			_, err := f.acquireLocks(t.Context(), b, newClient(t, b), &stderr)
			require.NoError(t, err)
			require.Equal(t, warns, strings.Contains(stderr.String(), "until a later slot"), "after %v", delay)
		})
	}
}

// Go ends a process for a broken pipe only on descriptors 1 and 2, so this needs a real process, as
// in "lockd run --keep-output ... | head". The command writes until its own pipe breaks.
func TestKeepOutputSurvivesItsReader(t *testing.T) {
	const inner = "TEST_RUN_WITHOUT_READER"
	if os.Getenv(inner) != "" {
		s := newJobService(t)
		s.run("--keep-output j", `trap "" PIPE; while echo kept >&2; do :; done; exit 3`, 3, "")
		require.Contains(t, s.runs("j")[0].Output, "kept", "the output is not recorded")
		return
	}
	reader, writer, err := os.Pipe()
	require.NoError(t, err)
	defer writer.Close()
	require.NoError(t, reader.Close())
	ctx, cancel := context.WithTimeout(t.Context(), kit.WaitTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), inner+"=1")
	cmd.Stderr = writer
	out, err := cmd.Output()
	require.NoError(t, err, string(out))
}

func TestMissingCommandAtATerminalIsRecorded(t *testing.T) {
	s := newJobService(t)
	f := parsed(t, "--backend fake:// --every 1d j")
	f.job.manual = true
	ctx := context.WithValue(t.Context(), serviceKey{}, s.Another())
	f.reportNotStarted(ctx, cli.Error(cli.ExitNoCommand, exec.ErrNotFound))
	require.Len(t, s.runs("j"), 1)
}

//fault:run-releases-under-command
func TestLockOfUnkillableCommandIsLeftToExpire(t *testing.T) {
	client, err := lockapi.Open(t.Context(), "mem://", lockapi.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, client.Close(context.Background())) }()
	grant, err := client.Mutex("a").Acquire(t.Context())
	require.NoError(t, err)
	result := child.Result{Lost: true, StillRunning: true}
	require.NoError(t, new(runFlags).finish(grant, job.End{Result: job.Interrupted}, result, nil))
	require.NoError(t, grant.Err())
}
