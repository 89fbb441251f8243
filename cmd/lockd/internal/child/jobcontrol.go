//go:build unix

package child

import (
	"time"

	"golang.org/x/sys/unix"
)

// stopTimeout is how long a command may take to restore the terminal before it stops.
const stopTimeout = 250 * time.Millisecond

// commandStopped reacts to the command being stopped by a signal.
func (s *supervisor) commandStopped(by unix.Signal) {
	at := s.terminal.foreground()
	ours := at == s.runnerGroup || at == s.process.pid
	switch {
	case at == noGroup:
		// There is no terminal: the sender of the signal continues the command.
	case by == unix.SIGTTIN || by == unix.SIGTTOU:
		if !ours {
			s.suspend(by)
			return
		}
		s.terminal.forCommand = true // it needs the terminal
		s.resume()
	case by == unix.SIGTSTP && ours:
		s.suspend(by)
	default:
		// Another process sent the signal and can resume the command at any time, so the runner
		// must keep running. It reclaims the terminal so that typed signals reach it.
		s.terminal.reclaim(s.runnerGroup, s.process.pid)
	}
}

// jobSignal handles a job-control signal sent to the runner's group.
func (s *supervisor) jobSignal(sig unix.Signal) {
	switch {
	case sig == unix.SIGWINCH:
		s.signal(sig)
	case sig == unix.SIGCONT:
		s.resume()
	case sig != unix.SIGTSTP && s.terminal.foreground() == s.process.pid:
		// Another process of the group needs the terminal, which the command has.
		s.terminal.forCommand = false
		s.terminal.reclaim(s.runnerGroup, s.process.pid)
		signalOthers(s.runnerGroup, unix.SIGCONT)
	default:
		s.askToStop()
		s.suspend(sig)
	}
}

// suspend stops the command and then the runner, so that the shell shows its prompt, and returns
// when they resume. The session can expire meanwhile, so it checks the grant before resuming the
// command.
func (s *supervisor) suspend(by unix.Signal) {
	if !s.isRunning() {
		return
	}
	typed := s.terminal.foreground() == s.process.pid
	s.terminal.reclaim(s.runnerGroup, s.process.pid)
	if s.lost() || !s.process.stopAll() {
		s.resume() // the command must be terminated, or cannot be stopped
		return
	}
	if typed || by != unix.SIGTSTP {
		signalOthers(s.runnerGroup, by) // the kernel has sent it only to the command's group
	}
	raiseDefault(by)
	for len(s.jobSignals) > 0 {
		<-s.jobSignals // SIGCONT cancels the stops before it
	}
	s.resume()
}

// askToStop lets the command restore the terminal before it is stopped.
func (s *supervisor) askToStop() {
	s.signal(unix.SIGTSTP)
	select {
	case <-s.process.stopped:
	case <-s.process.ended:
	case <-time.After(min(stopTimeout, time.Until(s.grant.ValidUntil()))):
	}
}

// resume checks the grant and then resumes the command, giving it the terminal if it should have
// it.
func (s *supervisor) resume() {
	s.checkGrant()
	if s.killed() {
		return
	}
	if s.terminal.forCommand {
		s.terminal.giveToCommand(s.runnerGroup, s.process.pid)
	}
	s.process.continueAll()
}

// restoreTerminal gives the terminal back to the runner when the command has ended.
func (s *supervisor) restoreTerminal() {
	s.process.reapOrphans()
	s.terminal.reclaim(s.runnerGroup, s.process.pid)
}
