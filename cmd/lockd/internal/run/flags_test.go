package run

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/child"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// parsed returns the validated flags of "lockd run LINE -- true".
func parsed(t *testing.T, line string) *runFlags {
	t.Helper()
	f, command := new(runFlags), new(cobra.Command)
	f.addFlags(command)
	require.NoError(t, command.ParseFlags(strings.Fields(line+" -- true")))
	require.NoError(t, f.parse(command.Flags().Args(), command.ArgsLenAtDash()))
	require.NoError(t, f.validate(command.Flags().Changed))
	return f
}

func TestFlagsReachTheAcquire(t *testing.T) {
	f := parsed(t, "--ttl 1m --who anna --why fix --hold-key k --job j --grace 2h --max-run 1h a")
	f.job.manual = true
	want := job.Spec{MaxRun: time.Hour, Process: &job.Process{Grace: 2 * time.Hour, Manual: true}}
	require.Equal(t, want, f.jobSpec())
	f.quiet = true // a person gets the reason anyway
	wantExit(t, cli.Error(0, f.notDue(&lockapi.TickError{Verdict: job.TickDone})), "", 0, `"j" is not due`)
	sent := make(chan api.Command, 10)
	b := newFakeService(t, fault{before: func(c api.Command) error {
		if c.Op == api.OpAcquire {
			sent <- c
		}
		return nil
	}})
	_, err := f.acquireLocks(t.Context(), b, newClient(t, b), io.Discard)
	require.NoError(t, err)
	if c := <-sent; c.HoldKey == "" || !strings.Contains(c.Owner, "anna") || !strings.Contains(c.Owner, "fix") {
		t.Errorf("hold key %q, owner %q", c.HoldKey, c.Owner)
	}
	require.Empty(t, parsed(t, "--backend fake:// --hold-key k a").request.holdKey, "only a cluster has hold keys")
}

func TestFlagsAgainstReader(t *testing.T) {
	s := newJobService(t)
	reader, err := newClient(t, s.Backend).All(lockapi.Shared("a/x")).Acquire(t.Context())
	require.NoError(t, err)
	s.run("--wait 0 --shared a/x", "echo $LOCKD_BACKEND", 0, "^fake://\n$")
	for _, flags := range []string{"--wait 0", "--wait 0 --quiet", "--dry-run"} {
		s.run(flags+" --busy-exit 9 a/x", "true", 9, "")
	}
	for _, flags := range []string{
		"--ttl 1ms b", "--connect-timeout 0 b", "--why \xff b", "--job \xff b",
	} {
		s.run(flags, "true", cli.ExitUsage, "^"+strings.Fields(flags)[0])
	}
	t.Setenv(session.WithinVariable, reader.Chain())
	s.run("--wait 1m a/x", "true", cli.ExitDeadlock, "")
}

// A plainService has neither jobs nor recalls.
type plainService struct{ backend.Backend }

func (s plainService) Capabilities() capability.Set {
	c := s.Backend.Capabilities()
	c.Jobs, c.Recalls = false, false
	return c
}

func TestFlagsThatServiceLacks(t *testing.T) {
	for _, c := range []struct {
		flags string
		code  int
		says  string
	}{
		{"", 0, "^$"},
		{"--job j", 0, "not recorded"},
		{"--keep-output", 0, "not recorded"},
		{"--every 1h", cli.ExitUsage, "^a schedule"},
		{"--on-wanted TERM", cli.ExitUsage, "^--on-wanted"},
	} {
		var said strings.Builder
		b := plainService{newJobService(t).Backend}
		_, err := parsed(t, c.flags+" a").acquireLocks(t.Context(), b, newClient(t, b), &said)
		wantExit(t, cli.WithExitCode(err), said.String(), c.code, c.says)
	}
}

// Cron would mail any output.
func TestQuietWaitPrintsNothing(t *testing.T) {
	for line, want := range map[string]string{"--quiet held": "^exit code", "held": "^lockd: waiting for"} {
		f := parsed(t, "--backend fake:// --wait 10s "+line)
		synctest.Test(t, func(t *testing.T) {
			var said strings.Builder
			b := newFakeService(t, fault{})
			_, err := f.acquire(t.Context(), b, newClient(t, b), nil, &said)
			wantExit(t, err, said.String(), cli.ExitNotAcquired, want)
		})
	}
}

// A tick tries longer to report its end, because the job would otherwise run again.
func TestFinishGivesUp(t *testing.T) {
	for _, c := range []struct {
		flags string
		end   job.End
		took  time.Duration
	}{
		{"", job.End{Result: job.OK}, 10 * time.Second},
		{"--every 1h", job.End{Result: job.OK}, 17 * time.Second},
		{"--every 1h", job.End{Result: job.Interrupted}, time.Second},
	} {
		f := parsed(t, c.flags+" --backend fake:// --ttl 10s --connect-timeout 7s a")
		synctest.Test(t, func(t *testing.T) {
			b := newFakeService(t, fault{before: func(c api.Command) error {
				if c.Op == api.OpClose {
					return lockapi.ErrUnavailable
				}
				return nil
			}})
			client := newClient(t, b)
			grant, err := f.acquireLocks(t.Context(), b, client, io.Discard)
			require.NoError(t, err)
			start := time.Now()
			err = f.finish(grant, c.end, child.Result{Lost: c.end.Result == job.Interrupted}, nil)
			if took := time.Since(start); err == nil || took.Round(time.Second) != c.took {
				t.Errorf("%+v: %v after %v", c, err, took)
			}
		})
	}
}

// A time limit is not a lost lease, and has no need to hurry.
func TestGracePeriods(t *testing.T) {
	for line, want := range map[string][2]time.Duration{
		"--max-run 1h a":            {time.Second, 30 * time.Second},
		"--max-run 1h --grace 2s a": {2 * time.Second, 2 * time.Second},
		"--max-run 1h --grace 5m a": {2500 * time.Millisecond, 5 * time.Minute},
		"--max-run 1h --grace 0s a": {0, 0},
	} {
		if lease, limit := parsed(t, line).gracePeriods(); lease != want[0] || limit != want[1] {
			t.Errorf("%s: %v and %v, not %v", line, lease, limit, want)
		}
	}
}
