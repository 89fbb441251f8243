package service

import (
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/transport/usage"
)

// earlyEventsMax is how many events may arrive before the answer to their attach. The machine
// repeats no more at once.
const earlyEventsMax = fsm.EventsResentMax

// attachesMax is how many attaches of one session a connection can have in flight. Each of them makes
// the state machine repeat the session's events. A client needs one, and sometimes a second one after it.
const attachesMax = 8

// rankOf is urgent for a command that keeps or releases what a client has. If renewals were
// refused like acquires, new clients could end the sessions of existing ones.
func rankOf(op fsm.Op) usage.Rank {
	switch op {
	case fsm.OpRenew, fsm.OpAttach, fsm.OpResume, fsm.OpClose, fsm.OpRelease, fsm.OpExtend, fsm.OpAbandon:
		return usage.Urgent
	default:
		return usage.Ordinary
	}
}

// showsSecret reports whether a command contains a session's secret, so that the connection may use
// the session if it succeeds.
func showsSecret(op fsm.Op) bool { return op == fsm.OpOpen || op == fsm.OpAttach || op == fsm.OpResume }
