package child

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/test/kit/console"
)

// The lock lasts until the step has ended, and the run keeps the command's exit code.
//
//fault:release-precedes-background
func TestBackgroundStepIsAwaited(t *testing.T) {
	c := shell(`sleep 600 & echo $!; exit 3`)
	warnings := make(chan string, 1)
	c.Warn = func(text string) { warnings <- text }
	out := outputOf(t, &c)
	done := startRun(t, newGrant(time.Hour), c)
	step := readLine(t, out)
	select {
	case text := <-warnings:
		assert.Regexp(t, `\(pid `+step+`\).*--leave-background.*setsid`, text)
	case <-done:
		t.Error("the run has ended before its step")
	}
	require.NoError(t, unix.Kill(pidOf(t, step), unix.SIGKILL))
	if !t.Failed() {
		assert.Equal(t, Result{Code: 3}, awaitEnd(t, done))
	}
}

// Each script prints the pid of a process that may outlive the lock.
func TestServersAreNotAwaited(t *testing.T) {
	for name, script := range map[string]string{
		"setsid": `setsid sleep 600 & echo $!`,
		// Like ssh's ControlPersist, it first runs for a while as the child of an ordinary process.
		"slow daemon":    `(setsid sleep 600 & echo $!; sleep 0.3) &`,
		"its own logger": `bash -c 'setsid sleep 600 > >(cat) & echo $!'`,
		"its logger":     `exec 3>&1; (setsid sleep 600 & echo $! >&3) | (exec 4<&0; cat <&4 &)`,
		"its pipeline":   `exec 3>&1; setsid sh -c 'echo $$ >&3; exec sleep 600' | cat | cat &`,
	} {
		t.Run(name, func(t *testing.T) {
			c := shell(script)
			out := outputOf(t, &c)
			done := startRun(t, newGrant(time.Hour), c)
			server := readLine(t, out)
			defer killWithChildren(pidOf(t, server))
			assert.Equal(t, Result{}, awaitEnd(t, done))
			assert.True(t, alive(t, server))
		})
	}
}

// Whatever a step does with SIGHUP, it is work until it leaves the session.
func TestStepsAreAwaitedUnderEveryShell(t *testing.T) {
	const step = `sh -c 'sleep 0.5; touch finished'`
	for name, script := range map[string]string{
		"nohup":              `nohup ` + step + ` 2>&- &`,
		"nohup in a list":    `cd . && nohup ` + step + ` 2>&- &`,
		"an ignored hangup":  `trap '' HUP; ` + step + ` &`,
		"its own group":      `timeout 600 ` + step + ` &`,
		"a daemon's sibling": `(` + step + ` & exec setsid sh -c 'while [ -e here ]; do sleep 0.1; done') &`,
	} {
		for _, sh := range []string{"sh", "bash"} {
			t.Run(name+" under "+sh, func(t *testing.T) {
				t.Chdir(t.TempDir())
				require.NoError(t, os.WriteFile("here", nil, 0o600))
				c := shell(`exec ` + sh + ` -c "$0"`)
				c.Args = append(c.Args, script)
				assert.Equal(t, Result{}, awaitEnd(t, startRun(t, newGrant(time.Hour), c)))
				assert.FileExists(t, "finished")
			})
		}
	}
}

func TestLeaveBackground(t *testing.T) {
	c := shell(`sleep 600 & echo $!; exit 3`)
	c.LeaveBackground = true
	out := outputOf(t, &c)
	done := startRun(t, newGrant(time.Hour), c)
	helper := readLine(t, out)
	defer killWithChildren(pidOf(t, helper))
	assert.Equal(t, Result{Code: 3}, awaitEnd(t, done))
	assert.True(t, alive(t, helper))
}

// The command exits by itself, and leaves a step that lasts until the limit of a minute.
//
//fault:container-ends-a-jobs-step
//fault:ended-step-is-a-success
func TestFateOfLeftovers(t *testing.T) {
	const awaited, ended, left = "1 TERM@1m0s", "1 TERM@1s", ""
	cutShort := Result{Code: 143, Signaled: true, CutShort: true}
	for name, c := range map[string]struct {
		Command
		code     int
		reloaded bool // the runner has forwarded a signal that is no stop
		want     Result
		step     string
	}{
		"on a host":           {want: Result{TimedOut: true}, step: awaited},
		"failed on a host":    {code: 1, want: Result{Code: 1, TimedOut: true}, step: awaited},
		"after a reload":      {reloaded: true, want: Result{TimedOut: true}, step: awaited},
		"failed after one":    {reloaded: true, code: 1, want: Result{Code: 1}, step: "1 TERM@0s"},
		"an enclosed job":     {Command: Command{Enclosed: true, IsJob: true}, want: Result{TimedOut: true}, step: awaited},
		"a failed one":        {Command: Command{Enclosed: true, IsJob: true}, code: 1, want: Result{Code: 1}, step: ended},
		"an enclosed run":     {Command: Command{Enclosed: true}, want: cutShort, step: ended},
		"with an OK code":     {Command: Command{Enclosed: true, OKCodes: []int{2}}, code: 2, want: cutShort, step: ended},
		"a crashed server":    {Command: Command{Enclosed: true}, code: 1, want: Result{Code: 1}, step: ended},
		"enclosed, with flag": {Command: Command{Enclosed: true, LeaveBackground: true}, step: left},
		"crashed, with flag": {
			Command: Command{Enclosed: true, LeaveBackground: true}, code: 1, want: Result{Code: 1}, step: ended,
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, time.Hour, "zombie, step", func(t *testing.T, h *host, s *supervisor) {
				close(s.process.ended)
				s.process.status, s.signaled = unix.WaitStatus(c.code<<8), c.reloaded
				s.okCodes, s.leftovers, s.limitReached = c.OKCodes, c.leftovers, time.After(time.Minute)
				assert.Equal(t, c.want, s.result())
				h.want(t, time.Since(h.start), c.step)
			})
		})
	}
}

func killWithChildren(pid int) {
	for _, r := range processTable() {
		if r.pid == pid || r.parent == pid {
			_ = unix.Kill(r.pid, unix.SIGKILL)
		}
	}
}

// A step that shares its input with a daemon is not that daemon's logger.
func TestReaderOfAnotherPipeIsAwaited(t *testing.T) {
	finished := filepath.Join(t.TempDir(), "finished")
	c := shell(`true | (exec 4<&0; setsid sleep 600 <&4 & echo $!; (sleep 0.5; touch ` + finished + `) <&4 &)`)
	out := outputOf(t, &c)
	done := startRun(t, newGrant(time.Hour), c)
	defer func(daemon string) { _ = unix.Kill(pidOf(t, daemon), unix.SIGKILL) }(readLine(t, out))
	assert.Equal(t, Result{}, awaitEnd(t, done))
	assert.FileExists(t, finished)
}

// Process 1 is a step, and process 2 a daemon.
func TestEndOfBackgroundWait(t *testing.T) {
	const term, kill = "1 TERM@2s", "1 KILL@2s"
	revoke := func(s *supervisor) { time.AfterFunc(2*time.Second, s.grant.(*grant).cancel) }
	signal := func(sig unix.Signal) func(*supervisor) {
		return func(s *supervisor) {
			signals := make(chan os.Signal, 1)
			s.signals = signals
			time.AfterFunc(2*time.Second, func() { signals <- sig })
		}
	}
	for _, c := range []struct {
		prepare  func(*supervisor)
		want     Result
		received string
	}{
		{signal(unix.SIGTERM), Result{Code: 143, Signaled: true, Stopped: true, Signal: unix.SIGTERM}, term},
		{signal(unix.SIGUSR1), Result{Code: 138, Signaled: true}, term},
		{func(s *supervisor) { s.limitReached = time.After(2 * time.Second) }, Result{TimedOut: true}, term},
		{func(s *supervisor) { s.grant = newGrant(3 * time.Second) }, Result{Forced: true, Lost: true}, term},
		{revoke, Result{Forced: true, Lost: true}, kill},
		{wantedWith(unix.SIGTERM), Result{Code: 143, Signaled: true, Stopped: true}, term},
		{func(s *supervisor) {
			wantedWith(unix.SIGUSR1)(s)
			s.limitReached = time.After(time.Minute)
		}, Result{TimedOut: true}, "1 TERM@1m0s"},
	} {
		simulate(t, time.Hour, "zombie, step, setsid job", func(t *testing.T, h *host, s *supervisor) {
			close(s.process.ended)
			c.prepare(s)
			assert.Equal(t, c.want, s.result())
			assert.Equal(t, 1, h.warnings)
			h.want(t, time.Since(h.start), c.received)
		})
	}
}

// wantedWith makes a client start to wait after two seconds.
func wantedWith(sig unix.Signal) func(*supervisor) {
	return func(s *supervisor) {
		wanted := make(chan struct{})
		s.wanted, s.onWanted = wanted, sig
		time.AfterFunc(2*time.Second, func() { close(wanted) })
	}
}

// At a terminal, the wait is a job like any other, although the step ignores Ctrl-C.
func TestBackgroundWaitAtATerminal(t *testing.T) {
	eachShell(t, func(t *testing.T, _ string, c *console.Console) {
		c.Type(run(`(trap "echo t""old; exit" TERM; trap "echo r""esumed" CONT; while :; do sleep 0.01; done) &`) + "\n")
		c.Await("keeping the lock")
		c.Type(console.CtrlZ)
		c.Await("Stopped")
		c.Type("fg\n")
		c.Await("resumed")
		c.Type(console.CtrlC)
		c.Await("told")
		c.Code(130)
	})
}

// The daemon's logger shares the step's process group.
func TestKillerEndsTheStepAndSparesTheLogger(t *testing.T) {
	warning := filepath.Join(t.TempDir(), "warning")
	runner, out := startRunner(t, `setsid -f sh -c 'echo $$; exec sleep 600' |
		(read -r daemon; echo $daemon; exec 4<&0; cat <&4 & echo $!); sleep 600 & echo $!`, warningVar+"="+warning)
	daemon, logger, step := readLine(t, out), readLine(t, out), readLine(t, out)
	defer func() { _ = unix.Kill(pidOf(t, daemon), unix.SIGKILL) }()
	eventually(t, "the runner waits", func() bool { return size(warning) > 0 })
	killer := killerOf(t, runner)
	require.NoError(t, runner.Process.Kill())
	awaitDeath(t, step)
	eventually(t, "the killer exits", func() bool { return processTable()[killer].pid == 0 })
	assert.True(t, alive(t, logger))
}
