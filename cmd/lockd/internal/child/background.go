//go:build unix

package child

import (
	"fmt"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// backgroundQuietMax is how long the runner waits for background processes before it says so. That
// is enough for a logger to reach the end of its input, and for a daemon to detach.
const backgroundQuietMax = time.Second

// namedMax is how many processes a message names.
const namedMax = 3

// A fate is what happens to the processes that a command leaves behind when it exits by itself.
type fate int

const (
	_         fate = iota
	fateAwait      // the lock is kept until they have ended
	fateLeave      // they keep running without the lock
	fateEnd        // they are ended after backgroundQuietMax
)

// leftovers decides that fate. In a container, the workers of a server that has crashed must not
// keep its standby waiting. A job that has succeeded there has not crashed, and its steps are work.
func (c *Command) leftovers(succeeded bool) fate {
	switch {
	case c.LeaveBackground && (succeeded || !c.Enclosed):
		return fateLeave
	//fault:container-ends-a-jobs-step c.IsJob -> false
	case !c.Enclosed, c.IsJob && succeeded:
		return fateAwait
	default:
		return fateEnd
	}
}

// awaitBackground waits for the processes that a command has left behind when it exited by itself,
// as if it had been a script that ends with "wait". If that wait is cut short, it ends them, and
// returns the signal that would have killed such a script, or 0.
func (s *supervisor) awaitBackground(what fate) unix.Signal {
	//fault:release-precedes-background true
	if what == fateLeave || !s.process.mightHaveOrphans() {
		return 0
	}
	// A script's background commands ignore Ctrl-C, so it must reach the runner.
	s.terminal.forCommand = false
	s.terminal.reclaim(s.runnerGroup, s.process.pid)
	s.inBackground = true
	sig, ended := s.watchBackground(what)
	s.inBackground = false
	if !ended {
		s.awaitRemaining()
	}
	return sig
}

// watchBackground returns when the background processes have ended, or must be ended.
func (s *supervisor) watchBackground(what fate) (by unix.Signal, ended bool) {
	quiet, lost := time.After(backgroundQuietMax), s.grant.Done()
	var running []processInfo // in the latest scan that found any
	for pause, none := pollMin, 0; none < emptyScans; pause = min(2*pause, pollMax) {
		none++
		found, reaped := s.process.background()
		if len(found) > 0 || reaped {
			none = 0
		}
		if len(found) > 0 {
			running = found
			if next := s.checkGrant(); quiet == nil {
				pause = next
			}
		} else {
			s.leaseLeft() // the killer must still learn of renewals
		}
		if s.lost() {
			s.forced = len(running) > 0 // they might be gone only because the killer was faster
			return 0, false
		}
		select {
		case sig := <-s.signals:
			s.receive(sig.(unix.Signal))
			return sig.(unix.Signal), false
		case <-s.limitReached:
			s.timedOut, s.graceEnd = true, time.Now().Add(s.grace)
			return 0, false
		case <-s.whenWanted(found):
			s.asked = true
			return s.onWanted, false
		case sig := <-s.jobSignals:
			s.jobSignal(sig.(unix.Signal))
		case <-whileAny(found, quiet):
			quiet = nil
			s.reportBackground(found, what)
			if s.cutShort = what == fateEnd; s.cutShort {
				return 0, false
			}
		case <-lost:
			lost = nil
		case <-time.After(pause):
		}
	}
	return 0, true
}

// whenWanted is ready once a waiter should end the background processes. A signal other than an
// interrupt only asks the command to finish its step, which is what they are doing.
func (s *supervisor) whenWanted(running []processInfo) <-chan struct{} {
	if !IsInterrupt(s.onWanted) || time.Since(s.began) < startupTime {
		return nil
	}
	return whileAny(running, s.wanted)
}

// whileAny returns c, or a channel that is never ready if no process is running.
func whileAny[T any](running []processInfo, c <-chan T) <-chan T {
	if len(running) == 0 {
		return nil
	}
	return c
}

func (s *supervisor) reportBackground(running []processInfo, what fate) {
	if s.warn == nil {
		return
	}
	var names []string
	for _, r := range running[:min(len(running), namedMax)] {
		names = append(names, r.String())
	}
	if more := len(running) - namedMax; more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	format := "the command has exited; keeping the lock while these processes run: %s. " +
		"If they are no part of the work, pass --leave-background, or start them with setsid -f"
	if what == fateEnd {
		format = "the command has exited; ending the processes that it left behind: %s"
	}
	s.warn(fmt.Sprintf(format, strings.Join(names, ", ")))
}

// String names a process in a message.
func (r processInfo) String() string {
	switch {
	case r.pid < 0:
		return fmt.Sprintf("process group %d", r.group)
	case r.name == "":
		return fmt.Sprintf("pid %d", r.pid)
	default:
		return fmt.Sprintf("%q (pid %d)", r.name, r.pid)
	}
}
