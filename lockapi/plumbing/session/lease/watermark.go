package lease

import "github.com/lockd-io/lockd/fsm/api"

// A Watermark tracks a renewal up to which the client has applied every event of its session (C2).
// A renewal alone does not show that a grant still exists, because the event of its loss might be
// on its way. But the response names the session's last event, so once that has been applied, every
// other event happens after the renewal. The zero value knows of no renewal.
type Watermark struct {
	at api.Instant
	// at becomes next when the event awaited has been applied, unless that is 0.
	next    api.Instant
	awaited api.EventID
}

// At returns the machine time of that renewal, or 0. It never decreases.
func (w *Watermark) At() api.Instant { return w.at }

// Renewed records the response to a successful renewal. All events up to seen have been applied.
func (w *Watermark) Renewed(r *api.Result, seen api.EventID) {
	//fault:watermark-passes-missed-event true
	if r.LastEvent() <= seen {
		w.at = max(w.at, r.At)
	} else if w.awaited == 0 { // otherwise a steady stream of events could postpone it forever
		w.next, w.awaited = r.At, r.LastEvent()
	}
}

// Seen records that all events up to this one have been applied.
func (w *Watermark) Seen(seen api.EventID) {
	//fault:any-event-raises-watermark true
	if w.awaited != 0 && w.awaited <= seen {
		w.at, w.awaited = max(w.at, w.next), 0
	}
}
