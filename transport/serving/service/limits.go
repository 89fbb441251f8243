package service

import (
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// earlyEventsMax is how many events may arrive before the response to their attach. The state
// machine redelivers no more than that at a time.
const earlyEventsMax = fsm.EventsResentMax

// attachesMax limits a connection's in-flight attaches for one session. Each makes the state
// machine redeliver the session's events. A client needs one, and occasionally a second.
const attachesMax = 8

// rankOf returns Urgent for a command that keeps or releases what a client holds. If renewals were
// rejected like acquires, new clients could make existing sessions expire.
func rankOf(op api.Op) usage.Rank {
	switch op {
	case api.OpRenew, api.OpAttach, api.OpClose, api.OpRelease, api.OpDetach, api.OpFinish, api.OpExtend,
		api.OpAbandon:
		return usage.Urgent
	default:
		return usage.Ordinary
	}
}

// showsSecret reports whether a command carries a session's secret, so that the connection may use
// the session if it succeeds.
func showsSecret(op api.Op) bool { return op == api.OpOpen || op == api.OpAttach }

const (
	// smallCommand is the size up to which a command counts only by number. Its entry in the node's
	// tables is about as large.
	smallCommand = 256
	// specSize and refSize are about the encoded sizes of a lock without its name, and of a grant.
	specSize, refSize = 8, 24
)

// sizeOf estimates the bytes in those fields of a client's command that can be large.
func sizeOf(c *api.Command) int {
	size := len(c.Owner) + len(c.Body) + len(c.HoldKey) + refSize*len(c.Within)
	for i := range c.Specs {
		size += specSize + len(c.Specs[i].Name)
	}
	if job := c.Job; job != nil {
		size += len(job.Name) + len(job.Host) + len(job.Who) + len(job.Why) + len(job.End.Output)
		if t := job.Tick; t != nil {
			size += len(t.Expression) + len(t.TZ) + len(t.Cause)
		}
	}
	return size
}
