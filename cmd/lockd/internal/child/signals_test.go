//go:build linux

package child

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/test/kit"
)

// startRunner starts a runner in a process of its own, without a terminal, and reads the
// output of its command.
func startRunner(t *testing.T, script string, env ...string) (*exec.Cmd, *bufio.Scanner) {
	t.Helper()
	runner := exec.Command(os.Args[0])
	runner.Env = slices.Concat(os.Environ(), env, []string{runnerVar + "=" + script})
	runner.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	runner.Stderr = os.Stderr
	pipe, err := runner.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, runner.Start())
	t.Cleanup(func() { _ = runner.Process.Kill(); _ = runner.Wait() })
	return runner, bufio.NewScanner(pipe)
}

// endingSignals are the signals that Notify subscribes to, except most real-time ones.
var endingSignals = []syscall.Signal{
	unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGABRT, unix.SIGTERM,
	unix.SIGUSR1, unix.SIGUSR2, unix.SIGALRM, unix.SIGVTALRM, unix.SIGIO, unix.SIGPWR, unix.SIGXCPU, unix.SIGXFSZ,
	unix.SIGILL, unix.SIGTRAP, unix.SIGBUS, unix.SIGFPE, unix.SIGSEGV, unix.SIGSYS, unix.SIGSTKFLT, 40, 64,
}

// commandShapes are commands with different process trees. Each prints the pids of all
// processes that must not outlive the lock.
var commandShapes = []struct {
	name, script string
	ownGroup     bool // its second process moves to a process group of its own
	stops        bool // it stops itself
}{
	{name: "plain", script: `ulimit -c 0; echo $$; exec sleep 60`},
	// Shells make background commands ignore INT and QUIT.
	{name: "with a background child", script: `ulimit -c 0; sleep 60 >&- 2>&- & echo $$ $!; wait`},
	{name: "with a group of its own", script: `ulimit -c 0; timeout 60 sleep 60 >&- 2>&- & echo $$ $!; wait`,
		ownGroup: true},
	{name: "stopped", script: `ulimit -c 0; sleep 60 >&- 2>&- & echo $$ $!; kill -STOP $$; wait`, stops: true},
}

// Every terminating signal reaches the command, and all of the command's processes are dead when
// the runner exits.
func TestSignalsEndAllProcesses(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	for _, shape := range commandShapes {
		t.Run(shape.name, func(t *testing.T) {
			t.Parallel() // each runner is a separate process
			for _, sig := range endingSignals {
				runner, out := startRunner(t, shape.script)
				pids := strings.Fields(readLine(t, out))
				switch {
				case shape.stops:
					awaitState(t, pids[0], 'T')
				case shape.ownGroup:
					awaitOwnGroup(t, pids[1]) // until then it gets the group's signals
				}
				_ = runner.Process.Signal(sig)
				if shape.stops && !needsContinue(sig) {
					// As without a runner, the signal is pending until the command is
					// continued.
					awaitPending(t, pids[0], sig)
					_ = runner.Process.Signal(unix.SIGCONT)
				}
				status := awaitRunner(t, runner)
				for _, pid := range pids {
					if alive(t, pid) {
						t.Errorf("%v: %s is still alive", unix.SignalName(sig), pid)
					}
				}
				if byItself := slices.Contains([]syscall.Signal{unix.SIGINT, unix.SIGQUIT, unix.SIGTERM},
					sig); byItself != (status.Signaled() && status.Signal() == sig) ||
					exitCode(status) != 128+int(sig) || status.CoreDump() {
					t.Errorf("%v: the runner ends by %v, code %d", unix.SignalName(sig), status.Signal(), exitCode(status))
				}
			}
		})
	}
}

// A process that ignores the signals is killed after the grace period, and the runner waits for it.
func TestRemainingProcessesGetGracePeriod(t *testing.T) {
	t.Parallel()
	runner, out := startRunner(t, `sh -c "trap \"\" HUP TERM; echo \$\$; exec sleep 60 >&- 2>&-" & wait`)
	left := readLine(t, out)
	_ = runner.Process.Signal(unix.SIGHUP)
	awaitRunner(t, runner)
	if alive(t, left) {
		t.Error("it is still alive")
	}
}

// Non-terminating signals reach the command too. If the command fails after a terminating signal,
// its background processes are terminated.
func TestSignalsAreForwarded(t *testing.T) {
	runner, out := startRunner(t, `trap "echo winch" WINCH; trap "echo cont" CONT; trap "exit 1" USR1
		sleep 60 >&- 2>&- & echo $!; while :; do sleep 0.01; done`)
	left := readLine(t, out)
	for sig, want := range map[syscall.Signal]string{unix.SIGWINCH: "winch", unix.SIGCONT: "cont"} {
		_ = runner.Process.Signal(sig)
		if got := readLine(t, out); got != want {
			t.Errorf("%v: the command said %q", sig, got)
		}
	}
	_ = runner.Process.Signal(unix.SIGUSR1)
	if status := awaitRunner(t, runner); exitCode(status) != 1 {
		t.Errorf("code %d", exitCode(status))
	}
	if alive(t, left) {
		t.Error("a signal has ended the command, and its background process is still alive")
	}
}

// Each stop signal stops all of the command's processes, then the runner. They resume together.
func TestStopSignals(t *testing.T) {
	for _, sig := range suspendSignals {
		runner, out := startRunner(t, `timeout 60 sleep 60 >&- 2>&- & echo $$ $!; exec sleep 60`)
		pids := strings.Fields(readLine(t, out))
		_ = runner.Process.Signal(sig)
		awaitStopped(t, runner, sig)
		for _, pid := range pids {
			if s := state(t, pid); s != 'T' {
				t.Errorf("%v: the runner is stopped, %s is %c", sig, pid, s)
			}
		}
		_ = runner.Process.Signal(unix.SIGCONT)
		for _, pid := range pids {
			awaitState(t, pid, 'S')
		}
		_ = runner.Process.Signal(unix.SIGTERM)
		awaitRunner(t, runner)
	}
}

func pidOf(t *testing.T, text string) int {
	t.Helper()
	pid, err := strconv.Atoi(text)
	require.NoError(t, err)
	return pid
}

func alive(t *testing.T, pid string) bool {
	t.Helper()
	_, after, found := strings.Cut(contents(t, "/proc/"+pid+"/stat"), ") ")
	return found && after[0] != 'Z' && after[0] != 'X'
}

// eventually waits for a condition and fails the test on timeout.
func eventually(t *testing.T, what string, met func() bool) {
	t.Helper()
	for deadline := time.Now().Add(testTimeout); !met(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not within %v: %s", testTimeout, what)
		}
	}
}

func awaitState(t *testing.T, pid string, want byte) {
	t.Helper()
	eventually(t, fmt.Sprintf("%s is %c", pid, want), func() bool { return state(t, pid) == want })
}

func awaitOwnGroup(t *testing.T, pid string) {
	t.Helper()
	eventually(t, pid+" has a group of its own", func() bool {
		n, err := strconv.Atoi(pid)
		return err == nil && processTable()[n].group == n
	})
}

func awaitPending(t *testing.T, pid string, sig syscall.Signal) {
	t.Helper()
	eventually(t, "the signal has come", func() bool {
		_, after, _ := strings.Cut(contents(t, "/proc/"+pid+"/status"), "ShdPnd:\t")
		field, _, _ := strings.Cut(after, "\n")
		set, err := strconv.ParseUint(field, 16, 64)
		return err == nil && set>>(sig-1)&1 == 1
	})
}

func awaitStopped(t *testing.T, runner *exec.Cmd, by syscall.Signal) {
	t.Helper()
	var status unix.WaitStatus
	eventually(t, "the runner is stopped", func() bool {
		pid, err := unix.Wait4(runner.Process.Pid, &status, unix.WUNTRACED|unix.WNOHANG, nil)
		return err == nil && pid != 0
	})
	if !status.Stopped() || status.StopSignal() != by {
		t.Fatalf("the runner is not stopped by %v: %x", by, status)
	}
}

func awaitRunner(t *testing.T, runner *exec.Cmd) unix.WaitStatus {
	t.Helper()
	done := make(chan struct{})
	go func() { _ = runner.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(testTimeout):
		t.Fatal("the runner goes on")
	}
	return unix.WaitStatus(runner.ProcessState.Sys().(syscall.WaitStatus))
}
