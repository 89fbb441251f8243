package lease

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A renewal alone does not show that the service has kept a grant. Suppose that an operator revokes
// a lock during an outage. The session survives, so its renewal succeeds, while the event of the
// loss is still on its way. But the response names the session's last event. Once the client has
// applied that, a grant that no event has ended still existed at the renewal (C2).

// Renewed records the response to a successful renewal that was first sent at local time sent.
// Credit must get it too.
func (l *Lease) Renewed(sent time.Duration, r *api.Result) {
	l.renewed = max(l.renewed, sent)
	//fault:last-event-moves-back max(l.lastEvent, r.LastEvent()) -> r.LastEvent()
	l.lastEvent = max(l.lastEvent, r.LastEvent())
}

// LastEvent returns the session's last event, according to its renewals. If the last events were
// lost, no gap would reveal it.
func (l *Lease) LastEvent() api.EventID { return l.lastEvent }

// Revives reports whether a grant that was interrupted at the local time since is valid again at
// now, provided that its max hold lasts, and that no event up to seen has ended it.
func (l *Lease) Revives(since, now time.Duration, seen api.EventID) bool {
	//fault:old-renewal-revives false
	if l.renewed < since {
		return false
	}
	// Another command might have extended the lease, but its response says nothing about events.
	//fault:stale-renewal-revives false
	if now >= l.renewed+l.ttl-l.margin {
		return false
	}
	//fault:revoked-grant-revived true
	return seen >= l.lastEvent
}
