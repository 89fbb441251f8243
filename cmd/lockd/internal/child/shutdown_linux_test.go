package child

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"golang.org/x/sys/unix"
)

// While the command runs, its children get only a terminal's signals and an expiring lease's.
//
//fault:stop-signals-children
func TestSignalRecipients(t *testing.T) {
	forward := func(sig unix.Signal) func(*supervisor) {
		return func(s *supervisor) { s.receive(sig) }
	}
	for _, c := range []struct {
		event    func(*supervisor)
		received string
	}{
		{forward(unix.SIGTERM), "0 CONT@0s, 0 TERM@0s, 1 CONT@0s"},
		{forward(unix.SIGHUP), "0 CONT@0s, 0 HUP@0s, 1 CONT@0s"},
		{forward(unix.SIGUSR2), "0 USR2@0s"},
		{forward(unix.SIGINT), "0 CONT@0s, 0 INT@0s, 1 CONT@0s, 1 INT@0s"},
		{forward(unix.SIGQUIT), "0 CONT@0s, 0 QUIT@0s, 1 CONT@0s, 1 QUIT@0s"},
		{func(s *supervisor) { s.enforceLimit() }, "0 CONT@0s, 0 TERM@0s, 1 CONT@0s"},
		{func(s *supervisor) { s.checkGrant() }, "0 CONT@0s, 0 TERM@0s, 1 TERM@0s"},
	} {
		simulate(t, 500*ms, "stubborn, child", func(t *testing.T, h *host, s *supervisor) {
			c.event(s)
			h.want(t, 0, c.received)
		})
	}
}

// Each process that the command leaves behind is asked to exit once, and gets the grace period.
//
//fault:stop-signals-twice
//fault:release-precedes-shutdown
func TestRemainingProcessesGetOneSignal(t *testing.T) {
	for _, c := range []struct {
		processes string
		sig       unix.Signal
		received  string
	}{
		{"zombie, stubborn", unix.SIGTERM, "1 CONT@0s, 1 KILL@1.011s, 1 TERM@0s"},
		{"zombie, plain", unix.SIGINT, "1 CONT@0s, 1 INT@0s, 1 KILL@1.011s"},
		{"zombie, async", unix.SIGINT, "1 CONT@0s, 1 INT@0s, 1 TERM@0s"},
		{"zombie, plain", unix.SIGUSR1, "1 TERM@0s"},
		{"zombie, stubborn, child", unix.SIGTERM, "1 CONT@0s, 1 KILL@1.011s, 1 TERM@0s, 2 CONT@0s, 2 KILL@1.011s"},
		{"zombie, job, child", unix.SIGTERM, "1 TERM@0s, 2 TERM@1ms"},
		{"zombie, stubborn, child job", unix.SIGTERM, "1 CONT@0s, 1 KILL@1.011s, 1 TERM@0s, 2 KILL@1.011s"},
	} {
		simulate(t, time.Hour, c.processes, func(t *testing.T, h *host, s *supervisor) {
			s.receive(c.sig)
			s.process.status = 1 << 8 // it has failed
			s.result()
			h.want(t, time.Since(h.start), c.received)
		})
	}
}

// timeout(1) signals its own group, and can exit before the rest of it. A script with an EXIT trap
// handles SIGTERM too, but passes nothing on.
func TestWrapperSignalsItsOwnGroup(t *testing.T) {
	for wrapper, received := range map[string]string{"timeout": "", "bash": ", 2 TERM@0s"} {
		simulate(t, time.Hour, "zombie, "+wrapper+" stubborn job, child", func(t *testing.T, h *host, s *supervisor) {
			s.process.terminateOrphans()
			delete(h.processes, commandPID+1)
			s.process.terminateOrphans()
			h.want(t, 0, "1 CONT@0s, 1 TERM@0s"+received)
		})
	}
}

func TestOnlyAFurtherInterruptEndsTheGrace(t *testing.T) {
	for _, c := range []struct {
		stopped bool
		sig     unix.Signal
		killed  string
	}{
		{true, unix.SIGTERM, "100ms"},
		{true, unix.SIGINT, "100ms"},
		{true, unix.SIGHUP, "1s"},
		{true, unix.SIGUSR1, "1s"},
		{false, unix.SIGTERM, "1s"},
	} {
		simulate(t, time.Hour, "zombie, stubborn", func(t *testing.T, h *host, s *supervisor) {
			signals := make(chan os.Signal, 1)
			s.signals, s.stopped, s.asked = signals, c.stopped, true
			close(s.process.ended)
			time.AfterFunc(100*ms, func() { signals <- c.sig })
			assert.Equal(t, Result{Stopped: true, Forced: true}, s.result())
			h.want(t, time.Since(h.start), "1 CONT@0s, 1 KILL@"+c.killed+", 1 TERM@0s")
		})
	}
}

func TestGraceEndsWithTheLease(t *testing.T) {
	simulate(t, 5*time.Second, "zombie, stubborn", func(t *testing.T, h *host, s *supervisor) {
		s.grace = time.Hour
		s.receive(unix.SIGTERM)
		assert.Equal(t, Result{Stopped: true, Lost: true}, s.result())
		assert.Equal(t, 1, h.warnings, "a long wait is reported")
		h.want(t, time.Since(h.start), "1 CONT@0s, 1 KILL@5s, 1 TERM@0s")
	})
}

// A script dies of the expiring lease's SIGTERM. Its tool still gets the rest of that lease.
func TestRemainingProcessesGetRestOfLease(t *testing.T) {
	simulate(t, 500*ms, "zombie, stubborn", func(t *testing.T, h *host, s *supervisor) {
		s.checkGrant()
		assert.Equal(t, Result{Forced: true, Lost: true}, s.result())
		h.want(t, time.Since(h.start), "1 CONT@0s, 1 KILL@500ms, 1 TERM@0s")
	})
}

func TestDeadlinesDoNotRepeatAStop(t *testing.T) {
	simulate(t, 500*ms, "stubborn", func(t *testing.T, h *host, s *supervisor) {
		s.receive(unix.SIGINT)
		s.enforceLimit()
		s.checkGrant()
		h.want(t, 0, "0 CONT@0s, 0 INT@0s")
		assert.False(t, s.lost(), "a renewal can still come")
	})
}

func TestLockIsHeldForProcessThatCannotBeKilled(t *testing.T) {
	simulate(t, time.Minute, "zombie, denied", func(t *testing.T, h *host, s *supervisor) {
		s.signaled = true
		assert.Equal(t, Result{Forced: true, Lost: true, StillRunning: true}, s.result())
		assert.Equal(t, 1, h.warnings)
		h.want(t, time.Minute+emptyScansTime, "")
	})
}

// A pipeline is canceled, and the next one asks for the lock during the shutdown.
func TestWaiterDoesNotRepeatAStop(t *testing.T) {
	simulate(t, time.Hour, "stubborn", func(t *testing.T, h *host, s *supervisor) {
		s.onWanted = unix.SIGTERM
		s.receive(unix.SIGTERM)
		s.ask()
		h.want(t, 0, "0 CONT@0s, 0 TERM@0s")
	})
}

func TestIgnoredSignalDoesNotUndoAStop(t *testing.T) {
	simulate(t, time.Hour, "zombie, stubborn async", func(t *testing.T, h *host, s *supervisor) {
		s.terminate(-commandPID)
		s.receive(unix.SIGINT)
		s.process.terminateOrphans()
		h.want(t, 0, "1 CONT@0s, 1 INT@0s, 1 TERM@0s")
	})
}

// A hangup does not reach a process under nohup, which must not be killed without a warning.
func TestIgnoredHangupIsNoRequestToExit(t *testing.T) {
	p := &process{told: map[int]unix.Signal{-commandPID: unix.SIGHUP}}
	pid := startInGroup(t, 0, nil, "sh", "-c", "trap '' HUP; exec sleep 60")
	eventually(t, "it ignores SIGHUP", func() bool { return processTable()[pid].name == "sleep" })
	assert.False(t, p.wasTold(processInfo{group: commandPID, ignored: processTable()[pid].ignored}))
	assert.True(t, p.wasTold(processInfo{group: commandPID}))
}

// On a busy host, the scans alone can take longer than quietMax.
func TestWaitIsReportedOnlyIfAProcessRemains(t *testing.T) {
	for processes, want := range map[string]int{"zombie": 0, "zombie, stubborn": 1} {
		simulate(t, time.Hour, processes, func(t *testing.T, h *host, s *supervisor) {
			close(s.process.ended)
			s.grace = time.Minute
			s.process.scan = func() map[int]processInfo {
				time.Sleep(quietMax)
				return h.scan()
			}
			s.awaitRemaining()
			assert.Equal(t, want, h.warnings)
		})
	}
}
