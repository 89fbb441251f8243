package child

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/pause"
)

// killerOf returns a runner's killer. This process also adopts the killers of killed runners until
// they finish, so the mark is needed to tell them apart.
func killerOf(t *testing.T, runner *exec.Cmd) (pid int) {
	t.Helper()
	eventually(t, "the runner has a killer", func() bool {
		for _, r := range processTable() {
			// The child blocks the runner until it execs the killer program. A test that stopped it
			// before then would hang.
			program, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", r.pid))
			if r.parent == runner.Process.Pid && r.session == r.pid && bytes.HasPrefix(program, []byte(killerName)) &&
				bytes.Contains(program, []byte(markOf(runner.Process.Pid))) {
				pid = r.pid
			}
		}
		return pid > 0
	})
	return pid
}

// Killing the runner kills all of its command's processes, including stopped ones and those in
// their own process group.
//
//fault:killer-ignores-runner-exit
func TestRunnerKilled(t *testing.T) {
	for _, shape := range commandShapes {
		t.Run(shape.name, func(t *testing.T) {
			runner, out := startRunner(t, shape.script)
			pids := strings.Fields(readLine(t, out))
			if shape.ownGroup {
				awaitOwnGroup(t, pids[1])
			}
			killer := killerOf(t, runner)
			_ = runner.Process.Kill()
			for _, pid := range pids {
				awaitDeath(t, pid)
			}
			eventually(t, "the killer has ended too", func() bool { _, there := processTable()[killer]; return !there })
		})
	}
}

// A runner stopped by SIGSTOP does not renew the grant, so its command is killed when the grant
// expires. The runner reports the loss when it resumes.
func TestRunnerStopped(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	const valid = 5 * time.Second // longer than any pause on a busy host
	for _, shape := range commandShapes {
		t.Run(shape.name, func(t *testing.T) {
			t.Parallel() // each runner is a separate process
			runner, out := startRunner(t, shape.script, validVar+"="+valid.String(), renewedVar+"=yes")
			pids := strings.Fields(readLine(t, out))
			require.NoError(t, pause.Processes(runner.Process))
			expired := time.Now().Add(valid)
			for _, pid := range pids {
				awaitDeath(t, pid)
			}
			time.Sleep(time.Until(expired)) // the killer might have missed the last renewal
			_ = runner.Process.Signal(unix.SIGCONT)
			if status := awaitRunner(t, runner); exitCode(status) != lostCode {
				t.Errorf("the runner ends with %d", exitCode(status))
			}
		})
	}
}

// TestRunnerKilledWithItsKiller: the kernel still kills the command itself.
func TestRunnerKilledWithItsKiller(t *testing.T) {
	runner, out := startRunner(t, "echo $$; exec sleep 60")
	pid := readLine(t, out)
	_ = unix.Kill(killerOf(t, runner), unix.SIGKILL)
	_ = runner.Process.Kill()
	awaitDeath(t, pid)
}

// The killer kills neither unrelated processes nor a server that the command has left behind.
func TestKillerKillsOnlyTheCommand(t *testing.T) {
	beside := exec.Command("sleep", "60")
	beside.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(t, beside.Start())
	defer func() { _ = beside.Process.Kill(); _ = beside.Wait() }()
	seen := filepath.Join(t.TempDir(), "seen")
	runner, out := startRunner(t,
		"setsid sleep 60 >&- 2>&- & echo $!; until [ -e "+seen+" ]; do sleep .01; done")
	left := readLine(t, out)
	killer := killerOf(t, runner) // exits with the command
	require.NoError(t, os.WriteFile(seen, nil, 0o600))
	awaitRunner(t, runner)
	eventually(t, "the killer has ended", func() bool { _, there := processTable()[killer]; return !there })
	time.Sleep(20 * time.Millisecond)
	if !alive(t, left) {
		t.Error("the command's background process was killed")
	}
	if p, err := exec.Command("kill", "-9", left).CombinedOutput(); err != nil {
		t.Errorf("%s: got %v; want no error", p, err)
	}
	killed, out := startRunner(t, "echo $$; exec sleep 60")
	pid := readLine(t, out)
	_ = killed.Process.Kill()
	awaitDeath(t, pid)
	if beside.Process.Signal(syscall.Signal(0)) != nil || !alive(t, strconv.Itoa(beside.Process.Pid)) {
		t.Error("a process that is not the command's was killed")
	}
}
