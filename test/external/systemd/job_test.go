//go:build linux && root

package systemd

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/systemd"
)

func TestTimerRetriesUntilTheJobSucceeds(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	h := s.install(t, systemd.Job, "nightly", "test -e repaired && echo reported")
	h.Do(t, "start", "--no-block")
	h.Await(t, "ActiveState", "failed")
	h.want(t, "ExecMainStatus=1", "StatusText=")

	h.set(t, "repaired")
	timer := s.Install(t, systemd.Timer, "nightly")
	timer.DropIn(t, "[Timer]", "OnActiveSec=0", "AccuracySec=1ms") // its own next tick is minutes away
	timer.Do(t, "start")
	require.Contains(t, timer.Show(t, "TimersCalendar"), "*-*-* 03..05:00/15:00")
	h.AwaitOutput(t, "reported")
	h.Await(t, "ActiveState", "inactive")

	h.Do(t, "start")
	require.Equal(t, 1, strings.Count(h.Output(), "reported"))
}

func TestJobWaitsForItsBackgroundStep(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	h := s.install(t, systemd.Job, "nightly", "(until [ -e go ]; do sleep 0.1; done; echo reported) &")
	h.Do(t, "start", "--no-block")
	h.AwaitOutput(t, "keeping the lock")
	require.Equal(t, []string{"nightly"}, s.cluster.Held(t))
	h.set(t, "go")
	h.Await(t, "ActiveState", "inactive")
	h.want(t, "Result=success")
	require.Contains(t, h.Output(), "reported")
}

// The shell dies of the stop immediately, and leaves behind a tool that is still saving its work.
func TestStoppedJobFinishesItsShutdown(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	h := s.install(t, systemd.Job, "nightly", `test -e again && exec echo reported
		(trap 'sleep 3 && echo saved; exit' TERM; echo working; while :; do sleep 0.1; done)
		exit`)
	h.Do(t, "start", "--no-block")
	h.AwaitOutput(t, "working")
	h.want(t, `StatusText=holding "nightly"`)
	h.Do(t, "stop")
	h.want(t, "Result=signal", "ExecMainStatus=15")
	require.Contains(t, h.Output(), "saved")
	require.Empty(t, s.cluster.Held(t))

	h.set(t, "again")
	h.Do(t, "start")
	require.Contains(t, h.Output(), "reported")
}
