//go:build unix

package child

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// checkIntervalMax is the longest time between two checks of the grant. Timers stop
// while the machine sleeps, so a single long one would fire too late.
const checkIntervalMax = 250 * time.Millisecond

// checkIntervalMin is the shortest. A check comes before a quarter of the remaining
// validity has passed, so that the guard hears of a renewal in time.
const checkIntervalMin = 10 * time.Millisecond

// Run starts the command, and returns when it has ended, with all its processes that
// must not outlive it. An error means that it was not started. Only one goroutine at
// a time may call Run. Meanwhile every new child of this process is taken for one of
// the command's, and Run changes how this process handles orphans, SIGWINCH, SIGCONT
// and the signals that stop a process.
func Run(grant Grant, c Command) (Result, error) {
	t := openTerminal()
	defer t.close()
	becomeSubreaper()
	own := unix.Getpgrp()
	t.forCommand = t.foreground() != noGroup && aloneInGroup(own)
	job, stop := jobSignals()
	defer stop()
	g := startGuard(c.Mark, c.Warn)
	defer g.stop()
	until := grant.ValidUntil()
	if grant.Context().Err() != nil || time.Until(until) <= 0 {
		return Result{Lost: true, NotStarted: true}, nil // this process was stopped after it got the lock
	}
	g.update(until, 0)
	p, err := start(c, t)
	if err != nil {
		t.takeBack(own, noGroup) // the command's group may have had it for a moment
		return Result{}, err
	}
	s := &supervisor{grant: grant, grace: c.Grace, warn: c.Warn, process: p, terminal: t, runnerGroup: own, jobSignals: job, signals: c.Signals, guard: g}
	defer s.restoreTerminal()
	return s.supervise(), nil
}

// A supervisor ends a process when its grant runs out. One goroutine uses it.
type supervisor struct {
	grant       Grant
	grace       time.Duration
	warn        func(text string)
	process     *process
	terminal    *terminal
	runnerGroup int // the runner's process group
	signals     <-chan os.Signal
	jobSignals  <-chan os.Signal
	guard       *guard

	terminating bool                 // SIGTERM is sent because the grant runs out
	killAt      time.Time            // once terminating
	refused     bool                 // this user may not kill one of the command's processes
	forwarded   map[unix.Signal]bool // signals that came, of those that end a program by default
	warned      bool                 // see warnOnce
}

func (s *supervisor) supervise() Result {
	s.forwarded = map[unix.Signal]bool{}
	lost := s.grant.Context().Done()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for !s.refused {
		select {
		case <-s.process.ended:
			return s.result()
		case sig := <-s.signals:
			s.forward(sig.(unix.Signal))
		case sig := <-s.process.stopped:
			s.commandStopped(sig)
		case sig := <-s.jobSignals:
			s.jobSignal(sig.(unix.Signal))
		case <-lost:
			lost = nil
			s.kill()
		case <-timer.C:
			timer.Reset(s.checkGrant())
			s.process.reapOrphans()
		}
	}
	s.killAll()
	return Result{Lost: true, StillRunning: true}
}

// forward sends a signal that came to the command's group.
func (s *supervisor) forward(sig unix.Signal) {
	s.forwarded[sig] = true
	s.signal(sig)
	if needsContinue(sig) {
		s.signal(unix.SIGCONT)
	}
}

// forwardRest forwards the signals that have come already. A service manager signals all processes of a service: then the command may have ended by
// itself before the runner reads that.
func (s *supervisor) forwardRest() {
	for {
		select {
		case sig := <-s.signals:
			s.forward(sig.(unix.Signal))
		default:
			return
		}
	}
}

// signal sends a signal to the command's group, and warns if that is not allowed.
func (s *supervisor) signal(sig unix.Signal) {
	if err := s.process.signalGroup(sig); errors.Is(err, unix.EPERM) {
		s.warnOnce(fmt.Sprintf("%s does not reach the command: %v (it runs as another user)", unix.SignalName(sig), err))
	}
}

// warnOnce warns of the first failure: the next ones have the same cause.
func (s *supervisor) warnOnce(text string) {
	if s.warn != nil && !s.warned {
		s.warned = true
		s.warn(text)
	}
}

// checkGrant ends the command if it is time to, and returns when to check again.
func (s *supervisor) checkGrant() time.Duration {
	until := s.grant.ValidUntil()
	if s.terminating && s.killAt.Before(until) {
		until = s.killAt
	}
	s.guard.update(until, s.process.pid)
	left := time.Until(until)
	switch {
	case left <= 0:
		//fault:command-outlives-lease skip
		s.kill()
		return checkIntervalMax
	case left > s.grace:
		return min(left-s.grace, max(left/4, checkIntervalMin), checkIntervalMax)
	case !s.terminating:
		s.terminating, s.killAt = true, until
		s.signal(unix.SIGTERM)
		s.signal(unix.SIGCONT) // a stopped command cannot end
	}
	return min(left, checkIntervalMax)
}

// kill kills all processes of the command that this user may kill. more tells that
// there may be others, which are not dead or not found yet.
func (s *supervisor) kill() (more bool) {
	s.terminating = true
	s.killAt = time.Time{}
	left, refused := s.process.killAll()
	s.refused = refused > 0
	return left > refused
}

// killed tells whether the command was killed, and must not be continued.
func (s *supervisor) killed() bool { return s.terminating && s.killAt.IsZero() }

// lost tells whether the grant is not valid, or so close to its end that the command
// got SIGTERM.
func (s *supervisor) lost() bool {
	return s.terminating || s.grant.Context().Err() != nil || time.Until(s.grant.ValidUntil()) <= 0
}

// result is for when the command has ended. If the grant is not valid now, it counts as
// lost: whether the command ended before that is unknown.
func (s *supervisor) result() Result {
	s.forwardRest()
	status := s.process.status
	had := s.terminal.foreground() == s.process.pid
	byUser := len(s.forwarded) > 0 || status.Signaled() || had && status != 0
	if !s.lost() && byUser {
		s.endRest()
	}
	result := Result{Code: exitCode(status), Lost: s.lost()}
	if result.Lost {
		s.killAll()
		result.StillRunning = s.refused
	}
	switch sig := status.Signal(); {
	case !status.Signaled():
	case s.forwarded[sig] && (sig == unix.SIGINT || sig == unix.SIGQUIT || sig == unix.SIGTERM):
		result.Signal = sig
	case had && (sig == unix.SIGINT || sig == unix.SIGQUIT):
		result.Signal, result.FromTerminal = sig, true
	}
	s.process.reap()
	return result
}

// pollMin and pollMax are the shortest and longest time between two searches for
// remaining processes.
const pollMin, pollMax = time.Millisecond, 20 * time.Millisecond

// emptyLooks is how many searches in a row must find no process: one search can miss a
// process whose parent has started it meanwhile and then ended.
const emptyLooks = 6

// endRest ends the remaining processes of a command that was ended by a signal, while
// the grant is valid: they must not run beside the next holder. It waits for those that
// this user may not kill.
func (s *supervisor) endRest() {
	killAt := time.Now().Add(s.grace)
	left, refused := s.process.terminateAll(), 0
	for pause, none := pollMin, 0; !s.lost(); pause = min(2*pause, pollMax) {
		if none++; left > 0 {
			none = 0
		}
		if none == emptyLooks {
			return
		}
		select {
		case <-s.signals: // a second signal: kill at once
			killAt = time.Now()
		case <-time.After(pause):
		}
		if time.Now().Before(killAt) {
			left = s.process.countAlive()
			continue
		}
		if left, refused = s.process.killAll(); refused > 0 {
			s.warnOnce("a process of the command is still running, and this user is not allowed to kill it: the lock is held until it ends")
		}
	}
}

// killAll kills until no process is left that this user may kill.
func (s *supervisor) killAll() {
	for pause, none := pollMin, 0; none < emptyLooks; pause = min(2*pause, pollMax) {
		if none++; s.kill() {
			none = 0
		}
		time.Sleep(pause)
	}
}
