package child

import (
	"os"
)

// A new session does not make a daemon: su -c starts its command in one, and waits for it. A daemon
// has also left its parent. Once a signal has killed su, the two look alike, so the runner notes
// the sessions of the command's processes before it sends one.

// isDaemon reports whether a process is an orphan in another session than its reaper. /proc does
// not show which processes are subreapers, so the usual ones are recognized by name.
func isDaemon(r, parent processInfo) bool {
	isReaper := r.parent == os.Getpid() || parent.name == "lockd" || parent.name == "tini"
	return isReaper && r.session != parent.session
}

// noteSessions must precede a signal that can kill.
func (p *process) noteSessions() { p.search() }

// noteSession records that one of the command's processes is not in the runner's session.
func (p *process) noteSession(r processInfo) {
	if p.sessions == nil {
		p.sessions = map[int]bool{}
	}
	p.sessions[r.session] = true
	//fault:killer-misses-other-session skip
	p.killer.add(r.id())
}

// id tells a process from a later one with the same pid.
func (r processInfo) id() processID { return processID{int64(r.pid), r.started} }
