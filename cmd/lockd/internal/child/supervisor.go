//go:build unix

package child

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// checkIntervalMax is the longest interval between checks of the grant. Timers stop during system
// sleep, so a single long one would fire too late.
const checkIntervalMax = 250 * time.Millisecond

// checkIntervalMin is the shortest. Each check happens within a quarter of the remaining lease, so
// that the killer learns of renewals in time.
const checkIntervalMin = 10 * time.Millisecond

// startupTime is how long a command has to install its handler for Command.OnWanted. A lock with a
// queue is wanted from the start, and the signal would kill the command before it had done
// anything.
const startupTime = time.Second

// Run starts the command, and returns once it and the processes that must not outlive it have
// ended. An error means that it was not started.
//
// Run must not be called concurrently. It treats every new child of this process as the command's,
// makes this process a subreaper, and handles SIGWINCH, SIGCONT and the stop signals.
func Run(grant Grant, c Command) (Result, error) {
	t := openTerminal()
	defer t.close()
	becomeSubreaper()
	own := unix.Getpgrp()
	t.forCommand = t.foreground() != noGroup && aloneInGroup(own)
	job, stop := jobSignals()
	defer stop()
	others := ownChildren() // not the killer, which its session sets apart
	k := startKiller(c.Mark, c.Warn)
	defer k.stop()
	if expired(grant) {
		return Result{Lost: true, NotStarted: true}, nil // this process was stopped after it got the lock
	}
	k.update(grant.ValidUntil(), 0)
	p, err := start(c, t, others)
	if err != nil {
		t.reclaim(own, noGroup) // the command's group may have had it for a moment
		return Result{}, err
	}
	s := &supervisor{
		grant: grant, grace: c.Grace, warn: c.Warn, process: p, terminal: t, runnerGroup: own, jobSignals: job,
		signals: c.Signals, killer: k, limit: c.Limit, limitGrace: c.LimitGrace,
		wanted: c.Wanted, onWanted: c.OnWanted,
	}
	defer s.restoreTerminal()
	return s.supervise(), nil
}

// A supervisor terminates a process when its lease expires. Only one goroutine uses it.
type supervisor struct {
	grant       Grant
	grace       time.Duration
	limit       time.Duration
	limitGrace  time.Duration
	warn        func(text string)
	process     *process
	terminal    *terminal
	runnerGroup int // the runner's process group
	signals     <-chan os.Signal
	jobSignals  <-chan os.Signal
	killer      *killer
	wanted      <-chan struct{}
	onWanted    unix.Signal

	terminating bool                 // SIGTERM was sent because the lease is expiring
	killAt      time.Time            // once terminating
	timedOut    bool                 // SIGTERM was sent because of the limit
	limitKillAt time.Time            // once timedOut
	asked       bool                 // onWanted was sent
	refused     bool                 // this user cannot kill one of the command's processes
	forwarded   map[unix.Signal]bool // the terminating signals that were received
	warned      bool                 // see warnOnce
}

func (s *supervisor) supervise() Result {
	s.forwarded = map[unix.Signal]bool{}
	lost := s.grant.Done()
	timer := time.NewTimer(0)
	defer timer.Stop()
	var limit <-chan time.Time
	if s.limit > 0 {
		limit = time.After(s.limit)
	}
	var started <-chan time.Time
	var wanted <-chan struct{}
	if s.wanted != nil {
		started = time.After(startupTime)
	}
	for !s.refused {
		select {
		case <-started:
			wanted = s.wanted
		case <-wanted:
			wanted = nil
			s.ask()
		case <-limit:
			limit = time.After(s.enforceLimit())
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

// enforceLimit terminates a command that has run for too long, and returns when to try harder. The
// lock stays held until the command has ended.
func (s *supervisor) enforceLimit() time.Duration {
	switch {
	case s.process.hasEnded(), s.lost(): // a command whose lock is lost must not get SIGCONT
	case !s.timedOut:
		s.timedOut, s.limitKillAt = true, time.Now().Add(s.limitGrace)
		s.process.terminateAll()
		return s.limitGrace
	default:
		if _, refused := s.process.killAll(); refused > 0 {
			s.warnOnce("the command has reached its time limit, and this user is not allowed to kill it")
		}
	}
	return checkIntervalMax
}

// forward sends a received signal to the command's group.
func (s *supervisor) forward(sig unix.Signal) {
	s.forwarded[sig] = true
	s.signal(sig)
	if needsContinue(sig) {
		s.signal(unix.SIGCONT)
	}
}

// ask tells the command that its lock is wanted. The rest of its group is not signaled, so that the
// step that it has started can finish.
func (s *supervisor) ask() {
	if !s.process.hasEnded() {
		s.asked = true
		s.warnIfDenied(s.onWanted, s.process.send(s.process.pid, s.onWanted))
	}
}

// forwardRest forwards the signals that are still queued. A service manager signals every process
// of a service, so the command can exit before the runner sees its own signal.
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
func (s *supervisor) signal(sig unix.Signal) { s.warnIfDenied(sig, s.process.signalGroup(sig)) }

func (s *supervisor) warnIfDenied(sig unix.Signal, err error) {
	if errors.Is(err, unix.EPERM) {
		s.warnOnce(fmt.Sprintf("%s cannot be delivered to the command: %v (it runs as another user)",
			unix.SignalName(sig), err))
	}
}

// warnOnce reports only the first failure, because later ones have the same cause.
func (s *supervisor) warnOnce(text string) {
	if s.warn != nil && !s.warned {
		s.warned = true
		s.warn(text)
	}
}

// checkGrant terminates the command if the lease is expiring, and returns when to check again.
func (s *supervisor) checkGrant() time.Duration {
	until := s.grant.ValidUntil()
	if s.terminating && s.killAt.Before(until) {
		until = s.killAt
	}
	s.killer.update(until, s.process.pid)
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
		s.signal(unix.SIGCONT) // a stopped command cannot exit
	}
	return min(left, checkIntervalMax)
}

// kill kills every process of the command that this user can kill. more reports that some might
// still be alive.
func (s *supervisor) kill() (more bool) {
	s.terminating = true
	s.killAt = time.Time{}
	left, refused := s.process.killAll()
	s.refused = refused > 0
	return left > refused
}

// killed reports whether the command was killed, and so must not be resumed.
func (s *supervisor) killed() bool { return s.terminating && s.killAt.IsZero() }

// lost reports whether the lease has expired, or is so close to expiry that the command was sent
// SIGTERM.
func (s *supervisor) lost() bool { return s.terminating || expired(s.grant) }

// expired reports whether a grant was lost or its local lease has ended.
func expired(g Grant) bool { return g.Err() != nil || time.Until(g.ValidUntil()) <= 0 }

// result describes the ended command. If the lease has expired by now, the grant counts as lost,
// because the command might have outlived it.
func (s *supervisor) result() Result {
	s.forwardRest()
	status := s.process.status
	had := s.terminal.foreground() == s.process.pid
	byUser := len(s.forwarded) > 0 || status.Signaled() || had && status != 0
	if !s.lost() && (byUser || s.timedOut || s.asked) {
		s.terminateRemaining()
	}
	result := Result{Code: exitCode(status), Signaled: status.Signaled(), TimedOut: s.timedOut, Lost: s.lost()}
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
	// Services survive SIGHUP and SIGUSR1, so a later crash is not a stop.
	result.Stopped = s.asked || s.forwarded[unix.SIGTERM] || s.forwarded[unix.SIGINT] || result.FromTerminal ||
		status.Signaled() && s.forwarded[status.Signal()]
	s.process.reap()
	return result
}

// pollMin and pollMax bound the interval between scans for remaining processes.
const pollMin, pollMax = time.Millisecond, 20 * time.Millisecond

// emptyScans is how many consecutive scans must find no process. One scan can miss a process whose
// parent forks it and exits meanwhile.
const emptyScans = 6

// terminateRemaining terminates the processes left by a command that died of a signal, so that they
// do not run alongside the next holder. While the lease lasts, it waits for those that this user
// cannot kill.
func (s *supervisor) terminateRemaining() {
	killAt, terminate := time.Now().Add(s.grace), s.process.terminateAll
	if s.timedOut { // a second SIGTERM would interrupt their cleanup
		killAt, terminate = s.limitKillAt, s.process.countAlive
	}
	left, refused := terminate(), 0
	for pause, none := pollMin, 0; !s.lost(); pause = min(2*pause, pollMax) {
		none++
		if left > 0 {
			none = 0
		}
		if none == emptyScans {
			return
		}
		//fault:killer-misses-renewals skip
		s.killer.update(s.grant.ValidUntil(), s.process.pid) // this can outlast the current lease
		select {
		case <-s.signals: // a second signal: kill immediately
			killAt = time.Now()
		case <-time.After(pause):
		}
		if time.Now().Before(killAt) {
			left = s.process.countAlive()
			continue
		}
		left, refused = s.process.killAll()
		if refused > 0 {
			s.warnOnce("a process of the command is still running, and this user is not allowed to kill it: the lock " +
				"is held until it ends")
		}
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
