package child

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const ms = time.Millisecond

// emptyScansTime is the sum of the pauses around emptyScans scans, starting from pollMin.
const emptyScansTime = (1 + 2 + 4 + 8 + 16 + 20) * ms

// A check of the grant sends the signals that are due. The next one is in time for SIGTERM, for
// SIGKILL, for updating the killer, and for noticing system sleep.
func TestCheckSchedule(t *testing.T) {
	for _, c := range []struct {
		left, grace, next time.Duration
		received          string
	}{
		{time.Hour, time.Minute, 250 * ms, ""},
		{time.Minute + 5*ms, time.Minute, 5 * ms, ""},
		{200 * ms, 0, 50 * ms, ""},
		{20 * ms, 0, 10 * ms, ""},
		{time.Minute, time.Minute, 250 * ms, "0 CONT@0s, 0 TERM@0s"},
		{30 * ms, time.Minute, 10 * ms, "0 CONT@0s, 0 TERM@0s"},
		{0, time.Minute, 250 * ms, "0 KILL@0s"},
	} {
		simulate(t, c.left, "stubborn", func(t *testing.T, h *host, s *supervisor) {
			s.leaseGrace = c.grace
			if s.lost() != (c.left == 0) {
				t.Errorf("%v left: lost is %t", c.left, s.lost())
			}
			if next := s.checkGrant(); next != c.next {
				t.Errorf("%v left: next check after %v, want %v", c.left, next, c.next)
			}
			h.want(t, 0, c.received)
		})
	}
}

// Only the signals that a shell passes on from a command to its script terminate the runner too.
func TestResultSignal(t *testing.T) {
	for sig, want := range map[unix.Signal]unix.Signal{
		unix.SIGINT: unix.SIGINT, unix.SIGQUIT: unix.SIGQUIT, unix.SIGTERM: unix.SIGTERM, unix.SIGHUP: 0,
	} {
		simulate(t, time.Hour, "zombie", func(t *testing.T, _ *host, s *supervisor) {
			s.stopped, s.process.status = true, unix.WaitStatus(sig)
			if result := s.result(); result != (Result{Code: 128 + int(sig), Signaled: true, Stopped: true, Signal: want}) {
				t.Errorf("%v: got %+v; want a stop by that signal", sig, result)
			}
		})
	}
}

// A new zombie counts as a live process once, because the scan might have missed its child.
func TestKillAllCounts(t *testing.T) {
	for processes, want := range map[string][3]int{ // alive; then left and refused
		"stubborn, stubborn job, stubborn job": {3, 3, 0},
		"zombie, denied":                       {2, 1, 1},
		"denied, denied":                       {2, 2, 2},
		"denied hidden":                        {0, 1, 1},
	} {
		simulate(t, time.Hour, processes, func(t *testing.T, _ *host, s *supervisor) {
			alive := s.process.terminateOrphans()
			if left, refused := s.process.killAll(); [3]int{alive, left, refused} != want {
				t.Errorf("%d alive, then %d left and %d refused; want %v", alive, left, refused, want)
			}
		})
	}
}

// Both the runner and the killer scan until several scans in a row find nothing to kill.
func TestKillUntilNoneIsLeft(t *testing.T) {
	const took = emptyScansTime + 20*ms // one more scan
	simulate(t, time.Hour, "plain, job", func(t *testing.T, h *host, s *supervisor) {
		s.killAll()
		h.want(t, took, "0 KILL@0s, 1 KILL@0s")
	})
	simulate(t, time.Hour, "hidden, job, hidden", func(t *testing.T, h *host, _ *supervisor) {
		var lastGroup int
		killCommand(commandPID, func(group int) []int { lastGroup = group; return []int{commandPID + 1} }, h.send)
		h.want(t, took, "0 KILL@0s, 1 KILL@0s, 2 KILL@0s")
		if lastGroup != 0 {
			t.Error("the killer still looks for an empty group, whose ID can be reused")
		}
	})
	simulate(t, time.Hour, "plain", func(t *testing.T, _ *host, _ *supervisor) {
		for _, group := range []int{0, 1} { // for kill(2), the killer's own group and all processes
			killCommand(group, func(int) []int { return nil }, func(pid int, _ unix.Signal) error {
				t.Errorf("group %d: kill(%d)", group, pid)
				return nil
			})
		}
	})
}

// stopAll waits for slow processes, and fails if one cannot be stopped. A job that was stopped
// before stays stopped.
func TestStopAndContinueAll(t *testing.T) {
	for _, c := range []struct {
		processes string
		stopped   bool
		took      time.Duration
		received  string
	}{
		{"plain, job, job stopped", true, ms, "0 CONT@1ms, 0 STOP@0s, 1 CONT@1ms, 1 STOP@0s"},
		{"blocked", true, 2001 * ms, "0 CONT@2.001s, 0 STOP@0s"},
		{"plain, denied", false, 251 * ms, "0 CONT@251ms, 0 STOP@0s"},
	} {
		simulate(t, time.Hour, c.processes, func(t *testing.T, h *host, s *supervisor) {
			if stopped := s.process.stopAll(); stopped != c.stopped {
				t.Errorf("stopAll returns %t", stopped)
			}
			s.process.continueAll()
			h.want(t, c.took, c.received)
		})
	}
}

// A command that ignores SIGTSTP delays the stop only briefly, and not beyond the lease.
func TestAskToStopTimesOut(t *testing.T) {
	for valid, took := range map[time.Duration]time.Duration{time.Hour: 250 * ms, 30 * ms: 30 * ms} {
		simulate(t, valid, "plain", func(t *testing.T, h *host, s *supervisor) {
			s.askToStop()
			h.want(t, took, "0 TSTP@0s")
		})
	}
}

// The killer acts when the lease ends, because a slow clock can have used up the margin. It is sent
// changes of at least 10 ms.
func TestKillerDeadline(t *testing.T) {
	const until = time.Hour
	last := killerUpdate{Until: int64(until), Group: 7}
	for now, timeout := range map[time.Duration]int{0: 250, until - 100*ms: 101, until: 1, until + time.Second: 0} {
		if got := last.pollTimeout(int64(now)); got != timeout || last.due(int64(now)) != (now >= until) {
			t.Errorf("at %v: due is %t with a timeout of %d, want %d", now, last.due(int64(now)), got, timeout)
		}
	}
	if none := (killerUpdate{}); none.due(int64(until)) || none.pollTimeout(int64(until)) != -1 {
		t.Error("the killer acts without a deadline")
	}
	for moved, want := range map[time.Duration]bool{-10 * ms: true, -9 * ms: false, 9 * ms: false, 10 * ms: true} {
		if got := (killerUpdate{Until: int64(until + moved), Group: 7}).differs(last); got != want {
			t.Errorf("moved by %v: sent is %t", moved, got)
		}
	}
	if !last.differs(killerUpdate{Until: last.Until}) {
		t.Error("the command's group is not sent")
	}
}
