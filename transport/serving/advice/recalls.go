package advice

import (
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// recalls tracks the sessions that have let recalls of cached locks time out.
type recalls map[api.SessionID]*timeouts

// timeouts is one session's record.
type timeouts struct {
	label string
	times int
	last  api.Instant
	// renewed reports that the session was renewed after a timeout. A crashed client's recalls time
	// out too, but nothing can be done about that.
	renewed bool
}

func (r recalls) add(c *api.Change) {
	if c.Kind != api.ChangeEnded || c.Reason != api.StatusRecallTimeout {
		return
	}
	t := r[c.Session]
	if t == nil {
		if len(r) >= listMax {
			return
		}
		t = &timeouts{label: c.Label}
		r[c.Session] = t
	}
	t.times++
	t.last = c.At
}

// scan checks which sessions were renewed, and forgets those that have ended or recovered.
func (r recalls) scan(node *Node) error {
	return node.Look(func(v fsm.BriefView) {
		for id, t := range r {
			open := false
			v.Sessions(id-1, 1, func(ss api.SessionSummary) {
				open = ss.ID == id
				if open && v.Now().Add(ss.Left-ss.TTL) > t.last {
					t.renewed = true
				}
			})
			if !open || v.Now().Sub(t.last) > timeoutAge {
				delete(r, id)
			}
		}
	})
}
