//go:build linux && root

package systemd

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/systemd"
)

const (
	serving = `holding "myapp": serving`
	waiting = `waiting for "myapp": held by`
)

// outlastWatchdog gives the watchdog the time to fire.
func (h *host) outlastWatchdog(t *testing.T) {
	t.Helper()
	period, err := time.ParseDuration(h.Show(t, "WatchdogUSec"))
	require.NoError(t, err)
	time.Sleep(period + 3*time.Second)
}

func TestActiveAndStandbyStayUp(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	active, standby := s.startDaemon(t, "a"), s.startDaemon(t, "b")
	standby.Do(t, "reload")
	active.Do(t, "reload")
	active.outlastWatchdog(t)
	require.Contains(t, active.Do(t, "status"), serving)
	require.Contains(t, standby.Do(t, "status"), waiting)
	for _, h := range []*host{standby, active} {
		h.want(t, "ActiveState=active", "NRestarts=0")
		h.Do(t, "stop")
		h.want(t, "ActiveState=inactive", "Result=success")
	}
	require.Equal(t, "started\nSIGHUP\nSIGTERM\nfinished\n", active.Output())
	require.NotContains(t, standby.Output(), "started")
	require.Empty(t, s.cluster.Held(t))
}

func TestActiveHostIsReadyWithItsDaemon(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	active := s.installDaemon(t, "a")
	proceed := active.set(t, "slow-start")
	active.Do(t, "start", "--no-block")
	active.AwaitOutput(t, "started")
	s.startDaemon(t, "b")
	active.want(t, "ActiveState=activating", `StatusText=holding "myapp"`)
	proceed()
	active.Await(t, "SubState", "running")
}

func TestSlowStopKeepsTheLock(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	active, standby := s.startDaemon(t, "a"), s.startDaemon(t, "b")
	proceed := active.set(t, "slow-stop")
	active.Do(t, "stop", "--no-block")
	active.outlastWatchdog(t)
	require.NotContains(t, standby.Output(), "started")
	proceed()
	standby.Await(t, "StatusText", serving)
	standby.want(t, "NRestarts=0")
	active.Await(t, "ActiveState", "inactive")
	require.Equal(t, "started\nSIGTERM\nfinished\n", active.Output())
}

// lockd has fed the watchdog for the second host, and must stop doing so at the takeover.
func TestWatchdogEndsAHungDaemon(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	first, second := s.startDaemon(t, "a"), s.startDaemon(t, "b")
	second.set(t, "hang")
	first.Do(t, "restart")
	second.Await(t, "NRestarts", "1")
	first.Await(t, "StatusText", serving)
	second.Await(t, "StatusText", waiting)
}

// No process feeds the watchdog after a crash, but it must not cut a worker's shutdown short.
func TestWatchdogSparesTheGrace(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	h := s.install(t, systemd.Daemon, "a", `trap '' TERM
		systemd-notify --ready
		(until [ -e proceed ]; do sleep 0.1; done; echo finished) &
		sleep 15
		kill -KILL $$`)
	h.Do(t, "start")
	h.Await(t, "SubState", "stop-watchdog")
	require.Equal(t, []string{"myapp"}, s.cluster.Held(t))
	h.set(t, "proceed")
	h.Await(t, "NRestarts", "1")
	require.Contains(t, h.Output(), "finished")
}

// The daemon exits with 0, so only lockd's exit code can cause the restart.
func TestLostLeaseRestartsTheUnit(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	h := s.startDaemon(t, "a")
	s.cluster.Nodes[0].Kill()
	h.AwaitOutput(t, "lock lost")
	h.Await(t, "NRestarts", "1")
	s.cluster.Restart(t, s.cluster.Nodes[0])
	h.Await(t, "StatusText", serving)
}

func TestBootDuringAnOutage(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.cluster.Nodes[0].Kill()
	h := s.startDaemon(t, "a")
	h.Await(t, "StatusText", `waiting for "myapp": no response yet`)
	h.Await(t, "NRestarts", "1")
	h.want(t, "StartLimitIntervalUSec=0")
	s.cluster.Restart(t, s.cluster.Nodes[0])
	h.Await(t, "StatusText", serving)
}

func TestUsageErrorIsNotRetried(t *testing.T) {
	t.Parallel()
	h := newSite(t).installDaemon(t, "a")
	h.DropIn(t, "[Service]", "Environment=LOCKD_ENDPOINTS= LOCKD_BACKEND=nonsense")
	h.Do(t, "start", "--no-block")
	h.Await(t, "ActiveState", "failed")
	h.want(t, "ExecMainStatus=64", "NRestarts=0")
}

func TestDaemonWithoutNotifications(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	active := s.install(t, systemd.Daemon, "a", "exec sleep infinity")
	standby := s.install(t, systemd.Daemon, "b", "exec sleep infinity")
	for _, h := range []*host{active, standby} {
		h.DropIn(t, guideUnits(t)[1])
	}
	active.Do(t, "start")
	active.Await(t, "StatusText", "holding")
	standby.Do(t, "start")
	standby.Do(t, "reload") // often before lockd handles signals
	standby.Await(t, "StatusText", waiting)
	active.Do(t, "stop")
	active.want(t, "Result=success")
	standby.Await(t, "StatusText", "holding")
}

func TestSandboxWithoutWritableDirectories(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	h := s.install(t, systemd.Daemon, "a", `echo "$NOTIFY_SOCKET"; systemd-notify --ready; exec sleep infinity`)
	h.DropIn(t, "[Service]", "ReadOnlyPaths=/run /tmp")
	h.Do(t, "start")
	require.Regexp(t, "^@", h.Output())
}

func TestOtherUsersCannotNotify(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	h := s.install(t, systemd.Daemon, "a", `echo "$NOTIFY_SOCKET"; systemd-notify --ready; exec sleep infinity`)
	h.Do(t, "start")
	// systemd-notify returns once its message has been processed.
	out, err := s.Command("env", "NOTIFY_SOCKET="+strings.TrimSpace(h.Output()),
		"setpriv", "--reuid=65534", "systemd-notify", "--status=forged").CombinedOutput()
	require.NoError(t, err, "%s", out)
	h.want(t, `StatusText=holding "myapp"`)
}
