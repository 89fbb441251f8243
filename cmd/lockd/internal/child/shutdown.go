//go:build unix

package child

import (
	"fmt"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// pollMin and pollMax bound the interval between scans for remaining processes.
const pollMin, pollMax = time.Millisecond, 20 * time.Millisecond

// emptyScans is how many consecutive scans must find no process. One scan can miss a process whose
// parent forks it and exits meanwhile.
const emptyScans = 6

// quietMax is how long the runner waits for remaining processes before it says so. From then on,
// it scans less often while there are some.
const quietMax = 2 * time.Second

// terminate asks the command (its pid) or its group (-pid) to exit, and reports whether that was
// the command's first request. Many programs abandon their cleanup on a second one.
func (s *supervisor) terminate(to int) bool {
	if s.process.isExiting() {
		return false
	}
	s.deliver(to, unix.SIGTERM)
	return true
}

// enforceLimit terminates a command that has run for too long, and returns when to try harder. The
// lock stays held until the command has ended.
func (s *supervisor) enforceLimit() time.Duration {
	switch {
	case s.process.hasEnded(), s.lost(): // a command whose lock is lost must not get SIGCONT
	case !s.timedOut:
		s.timedOut, s.graceEnd = true, time.Now().Add(s.grace)
		s.terminate(s.recipient(unix.SIGTERM))
		return s.grace
	default:
		s.endGrace()
	}
	return checkIntervalMax
}

// awaitRemaining waits for the processes that the command has left behind, so that they do not run
// alongside the next holder, and kills them after the grace period. While the lease lasts, it
// waits for those that this user cannot kill.
func (s *supervisor) awaitRemaining() {
	if !s.timedOut {
		s.graceEnd = time.Now().Add(s.grace)
	}
	quiet, lost, report := time.After(quietMax), s.grant.Done(), sync.OnceFunc(s.reportWait)
	for pause, none := pollMin, 0; none < emptyScans; pause = min(2*pause, pollMax) {
		left := s.leaseLeft()
		if left <= 0 || expired(s.grant) && !s.isRetained() {
			return
		}
		none++
		if s.scanRemaining() > 0 {
			none = 0
		}
		if none == 0 && quiet == nil { // on a busy host, even the empty scans can take that long
			report()
			pause = min(checkIntervalMax, max(left/4, checkIntervalMin))
		}
		select {
		case sig := <-s.signals:
			if s.stopped && IsInterrupt(sig) {
				s.graceEnd = time.Now()
			}
			s.receive(sig.(unix.Signal))
		case <-quiet:
			quiet = nil
		case <-lost:
			lost = nil
		case <-time.After(min(pause, left)):
		}
	}
}

// scanRemaining sends the signals that are due, and returns how many processes might be alive.
func (s *supervisor) scanRemaining() int {
	if time.Now().Before(s.graceEnd) {
		return s.process.terminateOrphans()
	}
	return s.endGrace()
}

// endGrace kills the command's processes while the lock is still held, and returns how many might
// have been alive.
func (s *supervisor) endGrace() int {
	s.forced = s.forced || s.process.anyAlive()
	left, refused := s.process.killAll()
	if refused > 0 {
		s.warnOnce("a process of the command is still running, and this user is not allowed to kill it: the lock " +
			"is held until it ends")
	}
	return left
}

func (s *supervisor) reportWait() {
	if left := time.Until(s.graceEnd).Round(time.Second); left > 0 && s.warn != nil && !s.lost() {
		s.warn(fmt.Sprintf("the command has exited; waiting up to %v more for the processes that it started", left))
	}
}

// killAll repeats kill until no killable process is left.
func (s *supervisor) killAll() {
	for pause, none := pollMin, 0; none < emptyScans; pause = min(2*pause, pollMax) {
		none++
		if s.kill() {
			none = 0
		}
		time.Sleep(pause)
	}
}
