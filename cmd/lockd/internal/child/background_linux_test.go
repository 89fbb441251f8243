package child

import (
	"os"
	"os/exec"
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
		assert.Regexp(t, `\(pid `+step+`\).*setsid`, text)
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
		"nohup":           `nohup sleep 600 2>&- & echo $!`,
		"setsid":          `setsid sleep 600 & echo $!`,
		"nohup in a list": `bash -c 'cd / && nohup sleep 600 2>&- & echo $!'`,
		"nohup undone":    `bash -c 'nohup env --default-signal=HUP sleep 600 2>&- & echo $!; sleep 0.3'`,
		// Like ssh's ControlPersist, it first runs for a while as the child of an ordinary process.
		"slow daemon":  `(setsid sleep 600 & echo $!; sleep 0.3) &`,
		"its logger":   `exec 3>&1; (setsid sleep 600 & echo $! >&3) | (exec 4<&0; cat <&4 &)`,
		"its pipeline": `exec 3>&1; nohup sh -c 'echo $$ >&3; exec sleep 600' 2>&- | cat | cat &`,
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

// Process 1 is a step, and process 2 a server in the same process group.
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
		{func(s *supervisor) { s.enclosed = true }, Result{}, "1 TERM@1s"},
		{wantedWith(unix.SIGTERM), Result{Code: 143, Signaled: true, Stopped: true}, term},
		{func(s *supervisor) {
			wantedWith(unix.SIGUSR1)(s)
			s.limitReached = time.After(time.Minute)
		}, Result{TimedOut: true}, "1 TERM@1m0s"},
	} {
		simulate(t, time.Hour, "zombie, step, nohup", func(t *testing.T, h *host, s *supervisor) {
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

// Under "nohup lockd run", every process ignores SIGHUP, and has the trace of nohup.
func TestInheritedNohupIsNoChoice(t *testing.T) {
	finished := filepath.Join(t.TempDir(), "finished")
	runner := exec.Command("bash", "-c", `nohup "$0"; exit`, os.Args[0])
	runner.Env = append(os.Environ(), runnerVar+"=(sleep 0.5; touch "+finished+") &")
	require.NoError(t, runner.Run())
	assert.FileExists(t, finished)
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

func TestKillerEndsTheStepAndSparesTheServer(t *testing.T) {
	warning := filepath.Join(t.TempDir(), "warning")
	runner, out := startRunner(t, `trap '' HUP; sleep 600 & echo $!; trap - HUP; sleep 600 & echo $!`,
		warningVar+"="+warning)
	server, step := readLine(t, out), readLine(t, out)
	defer func() { _ = unix.Kill(pidOf(t, server), unix.SIGKILL) }()
	eventually(t, "the runner waits", func() bool { return size(warning) > 0 })
	killer := killerOf(t, runner)
	require.NoError(t, runner.Process.Kill())
	awaitDeath(t, step)
	eventually(t, "the killer exits", func() bool { return processTable()[killer].pid == 0 })
	assert.True(t, alive(t, server))
}
