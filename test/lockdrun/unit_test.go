//go:build linux && root

package lockdrun

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/systemd"
)

func TestUnits(t *testing.T) { checkRows(t, beginUnit, "unit") }

func beginUnit(s *scene) {
	t := s.t
	manager := systemd.Start(t)
	unit := manager.Install(t, systemd.Daemon, "tool", s.commandLine()...)
	unit.DropIn(t, "[Service]", "WorkingDirectory="+s.dir, "ExecStopPost=sh -c 'echo $$EXIT_STATUS >code'",
		"RestartSec=1h") // the row is about the first run
	if s.stopTimeout > 0 {
		unit.DropIn(t, "[Service]", "TimeoutStopSec="+s.stopTimeout.String())
	}
	if s.event == ctrlC || s.event == hangup {
		session := manager.Command("sh", "-c", "systemctl --user start tool && sleep 1h")
		s.enter(session.Args, session.Env...)
	} else {
		unit.Do(t, "start")
	}
	s.causeEvent(func() { unit.Do(t, s.event, "--no-block") })
}

// The workers of a daemon that has failed must not run alongside the standby.
func TestFailedDaemonKeepsLockForItsWorkers(t *testing.T) {
	s := newScene(t, servers.StartLockd(t, 1), row{command: "script"})
	s.script = `"$@" & until [ -e tool ]; do sleep 0.1; done; systemd-notify --ready; exit 1`
	beginUnit(s)
	kit.WaitFor(t, "the worker or the run ends", func() bool { return s.read("tool")+s.read("code") != "" })
	assert.Equal(t, "TERM", s.read("tool"))
	assert.True(t, s.isHeld())
}
