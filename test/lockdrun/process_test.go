//go:build linux

package lockdrun

import (
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// parent notes the pid and the exit code of its command, even after a hangup.
const parent = `trap : HUP; sh -c "echo \$\$ >pid; exec \"\$@\"" sh "$@"; echo $? >code`

func TestProcesses(t *testing.T) {
	t.Parallel()
	checkRows(t, beginProcess, "plain", "script")
}

func beginProcess(s *scene) {
	s.startProcess()
	s.causeEvent(func() {
		s.signal(map[string]syscall.Signal{stop: syscall.SIGTERM, reload: syscall.SIGHUP}[s.event])
	})
	if s.event == ctrlC {
		s.terminal.Type("echo $? >code\n")
	}
}

func (s *scene) startProcess() {
	withParent := append([]string{"sh", "-c", parent, "sh"}, s.commandLine()...)
	switch s.event {
	case ctrlC:
		s.enter(s.commandLine()) // as a job of its own, which gives the command the terminal
	case hangup:
		s.enter(withParent)
	default:
		cmd := exec.Command(withParent[0], withParent[1:]...)
		cmd.Dir, cmd.SysProcAttr = s.dir, &syscall.SysProcAttr{Setsid: true}
		process := servers.LaunchCmd(s.t, cmd)
		s.t.Cleanup(func() {
			if process.Running() {
				_ = syscall.Kill(-process.PID(), syscall.SIGKILL)
			}
		})
	}
}

// signal signals lockd alone.
func (s *scene) signal(sig syscall.Signal) {
	pid, err := strconv.Atoi(s.read("pid"))
	require.NoError(s.t, err)
	require.NoError(s.t, syscall.Kill(pid, sig))
}

// A standby survives a reload, but a run whose SSH session has dropped must not deploy later.
func TestSIGHUPEndsAWaitOnlyAtATerminal(t *testing.T) {
	t.Parallel()
	cluster := servers.StartLockd(t, 1)
	holder := newScene(t, cluster, row{})
	beginProcess(holder)
	startWaiter := func(event string) *scene {
		s := newScene(t, cluster, row{event: event})
		s.name = holder.name
		s.startProcess()
		kit.WaitFor(t, "the run waits", func() bool { return s.waiters() == 1 })
		return s
	}

	person := startWaiter(hangup)
	person.terminal.HangUp()
	assert.Equal(t, "129", person.awaitCode())

	standby := startWaiter(reload)
	standby.signal(syscall.SIGHUP)
	standby.signal(syscall.SIGUSR1)
	for _, s := range []*scene{holder, standby} {
		require.NoError(t, os.WriteFile(s.path("finish"), nil, 0o600))
		assert.Equal(t, "0", s.awaitCode())
	}
}
