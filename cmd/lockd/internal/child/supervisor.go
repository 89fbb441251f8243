//go:build unix

package child

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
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
// makes this process a subreaper, and handles SIGPIPE, SIGWINCH and the job-control signals.
func Run(grant Grant, c Command) (Result, error) {
	t := openTerminal()
	defer t.close()
	becomeSubreaper()
	own := unix.Getpgrp()
	t.forCommand = t.foreground() != noGroup && aloneInGroup(own)
	// A reader of the warnings can be stopped along with the command, and must not take the runner
	// with it.
	signal.Notify(make(chan os.Signal, 1), unix.SIGPIPE)
	job, stop := jobSignals()
	defer stop()
	others := ownChildren() // not the killer, which its session sets apart
	k := startKiller(c.Mark, c.Warn)
	defer k.stop()
	grant.Done() // from now on Err keeps a loss, even if the grant becomes valid again
	until := grant.ValidUntil()
	if expired(grant) {
		return Result{Lost: true, NotStarted: true}, nil // this process was stopped after it got the lock
	}
	k.update(until, 0)
	p, err := start(c, t, others)
	if err != nil {
		t.reclaim(own, noGroup) // the command's group may have had it for a moment
		return Result{}, err
	}
	p.killer = k
	s := &supervisor{
		grant: grant, leaseGrace: c.LeaseGrace, warn: c.Warn, process: p, terminal: t, runnerGroup: own, jobSignals: job,
		signals: c.Signals, killer: k, limit: c.Limit, grace: c.Grace,
		wanted: c.Wanted, onWanted: c.OnWanted, okCodes: c.OKCodes, leftovers: c.leftovers,
		retained: c.Retained, retainedGrace: min(c.RetainedGrace, c.LeaseGrace), until: until,
	}
	defer s.restoreTerminal()
	return s.supervise(), nil
}

// A supervisor terminates a process when its lease expires. Only one goroutine uses it.
type supervisor struct {
	grant       Grant
	leaseGrace  time.Duration
	limit       time.Duration
	grace       time.Duration
	okCodes     []int
	leftovers   func(succeeded bool) fate
	warn        func(text string)
	process     *process
	terminal    *terminal
	runnerGroup int // the runner's process group
	signals     <-chan os.Signal
	jobSignals  <-chan os.Signal
	killer      *killer
	wanted      <-chan struct{}
	onWanted    unix.Signal

	retained      func(loss error) bool
	retainedGrace time.Duration

	began        time.Time        // when the command started
	limitReached <-chan time.Time // ready when the limit must be enforced
	inBackground bool             // see awaitBackground

	until       time.Time // the lease's end, as last read
	terminating bool      // SIGTERM was sent because the lease is expiring
	killAt      time.Time // once terminating
	timedOut    bool      // the limit was reached
	graceEnd    time.Time // once timedOut, or once the command has exited
	asked       bool      // onWanted was sent
	signaled    bool      // the runner has received a terminating signal
	stopped     bool      // a stop was requested; see isStop
	forced      bool      // see Result.Forced
	cutShort    bool      // background processes were ended instead of awaited
	refused     bool      // this user cannot kill one of the command's processes
	warned      bool      // see warnOnce
}

func (s *supervisor) supervise() Result {
	lost := s.grant.Done()
	timer := time.NewTimer(0)
	defer timer.Stop()
	s.began = time.Now()
	if s.limit > 0 {
		s.limitReached = time.After(s.limit)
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
		case <-s.limitReached:
			s.limitReached = time.After(s.enforceLimit())
		case <-s.process.ended:
			return s.result()
		case sig := <-s.signals:
			s.receive(sig.(unix.Signal))
		case sig := <-s.process.stopped:
			s.commandStopped(sig)
		case sig := <-s.jobSignals:
			s.jobSignal(sig.(unix.Signal))
		case <-lost:
			lost = nil
			if s.isRetained() {
				timer.Reset(0)
			} else {
				s.kill()
			}
		case <-timer.C:
			timer.Reset(s.checkGrant())
			s.process.reapOrphans()
		}
	}
	s.killAll()
	return Result{Lost: true, StillRunning: true}
}

// receive notes a signal for the runner, and forwards it to a command that still runs.
func (s *supervisor) receive(sig unix.Signal) {
	s.signaled = true
	s.stopped = s.stopped || isStop(sig)
	if s.process.hasEnded() {
		return
	}
	s.deliver(s.recipient(sig), sig)
}

// recipient returns where a signal goes while the lease lasts, as an argument of kill(2). Programs
// expect a terminal's signals for their whole group: make and su do not pass a hangup on. They
// expect others for themselves: Terraform's providers die of SIGTERM, and Gunicorn's workers of
// a reload's SIGHUP.
func (s *supervisor) recipient(sig unix.Signal) int {
	isHangup := sig == unix.SIGHUP && s.terminal.hasHungUp()
	//fault:stop-signals-children true
	if sig == unix.SIGINT || sig == unix.SIGQUIT || isHangup {
		return -s.process.pid
	}
	return s.process.pid
}

// deliver sends a terminating signal to the command (its pid) or to its group (-pid), and records a
// request to exit.
func (s *supervisor) deliver(to int, sig unix.Signal) {
	if isStop(sig) && s.process.told[to] != unix.SIGTERM {
		//fault:stop-signals-twice skip
		s.process.told[to] = sig
	}
	s.process.noteSessions()
	//fault:stop-truncates-commands-pipe false
	if to == s.process.pid {
		s.process.keepInputsOpen()
	}
	s.warnIfDenied(sig, s.process.signal(to, sig))
	if needsContinue(sig) {
		s.signal(unix.SIGCONT) // a stopped command cannot exit, nor can one that waits for a stopped child
	}
}

// ask tells the command that its lock is wanted. The rest of its group is not signaled, so that the
// step that it has started can finish. A command that is shutting down gets no second interrupt.
func (s *supervisor) ask() {
	repeats := IsInterrupt(s.onWanted) && s.process.isExiting()
	if !s.process.hasEnded() && !repeats {
		s.asked = true
		s.process.noteSessions()
		s.warnIfDenied(s.onWanted, s.process.send(s.process.pid, s.onWanted))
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

// isRetained reports whether the grant was lost, but its lock is kept while the command stops.
func (s *supervisor) isRetained() bool { return s.retained != nil && s.retained(s.grant.Err()) }

// leaseEnd is Grant.ValidUntil. For a retained lock, it is the end of the grace period, but no
// later than the last known lease: the client might no longer reach the service.
func (s *supervisor) leaseEnd() time.Time {
	until := s.grant.ValidUntil() // first, because a loss resets it
	//fault:retained-lock-kills-command true
	if !s.isRetained() {
		s.until = until
	} else if end := time.Now().Add(s.retainedGrace); end.Before(s.until) {
		s.until = end
	}
	return s.until
}

// leaseLeft returns how long the command's processes may still run, and tells the killer.
func (s *supervisor) leaseLeft() time.Duration {
	until := s.leaseEnd()
	if s.terminating && s.killAt.Before(until) {
		until = s.killAt
	}
	//fault:killer-misses-renewals skip
	s.killer.update(until, s.process.pid)
	return time.Until(until)
}

// checkGrant terminates the command's whole group if the lease is expiring, because there is no
// time to pass a signal on. It returns when to check again. A command that is already shutting down
// gets no SIGTERM, so a late renewal can still save it.
func (s *supervisor) checkGrant() time.Duration {
	left := s.leaseLeft()
	next := min(max(left/4, checkIntervalMin), checkIntervalMax)
	switch {
	case left <= 0:
		//fault:command-outlives-lease skip
		s.kill()
		return checkIntervalMax
	case left > s.leaseGrace:
		return min(left-s.leaseGrace, next)
	case !s.terminating && s.isRunning() && s.terminate(-s.process.pid):
		s.terminating, s.killAt, s.forced = true, s.until, true
	}
	return min(left, next)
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

// isRunning reports whether the command runs, or the background processes that stand in for it.
func (s *supervisor) isRunning() bool { return s.inBackground || !s.process.hasEnded() }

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
	// A service manager can signal every process of a service, so the command can exit before the
	// runner sees its own signal.
	for len(s.signals) > 0 {
		s.receive((<-s.signals).(unix.Signal))
	}
	status := s.process.status
	result := Result{Code: exitCode(status), Signaled: status.Signaled(), TimedOut: s.timedOut}
	hadTerminal := s.terminal.foreground() == s.process.pid
	sig := unix.Signal(result.Code - 128) // even if the command has handled it, and exits as shells do
	fromTerminal := !s.stopped && isStop(sig) && (sig == unix.SIGHUP || hadTerminal && sig != unix.SIGTERM)
	if fromTerminal {
		s.stopped, s.process.told[-s.process.pid] = true, sig
	}
	result.Stopped = s.stopped || s.asked
	succeeded := !result.Signaled && (result.Code == 0 || slices.Contains(s.okCodes, result.Code))
	// A signal that is no stop, or a key at the terminal, can be why the command has failed.
	isDisturbed := result.Stopped || s.timedOut || s.terminating || result.Signaled ||
		!succeeded && (s.signaled || hadTerminal)
	diedOfStop := s.stopped && result.Signaled
	switch {
	case isDisturbed:
		//fault:release-precedes-shutdown skip
		s.awaitRemaining()
	case !s.lost():
		by := s.awaitBackground(s.leftovers(succeeded))
		//fault:ended-step-is-a-success false
		if s.cutShort && succeeded {
			result.CutShort, by = true, unix.SIGTERM
		}
		if by != 0 {
			result.Code, result.Signaled, result.Stopped = 128+int(by), true, s.stopped || s.asked
			sig, diedOfStop = by, s.stopped
		}
		result.TimedOut = s.timedOut
	}
	if diedOfStop && IsInterrupt(sig) {
		result.Signal, result.FromTerminal = sig, fromTerminal
	}
	if result.Lost = s.lost(); result.Lost {
		s.killAll()
		result.StillRunning = s.refused
	}
	result.Forced = s.forced
	s.process.reap()
	return result
}
