package overview

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/display"
)

// A past holds a chosen lock's last events.
type past struct {
	events []event     // oldest first
	since  api.Instant // no later event is missing
	read   api.Index   // the events up to this entry came from Node.Past
}

type event struct {
	Event
	kind api.ChangeKind
	of   spanID
}

// A spanID identifies a grant or a wait.
type spanID struct {
	grant api.GrantRef
	turn  api.WaiterID
}

// choose keeps events for exactly these locks, starting with those that the node has retained.
func (w *summarizer) choose(names []string) {
	for _, n := range w.tally.names {
		if n.past != nil && !slices.Contains(names, n.name) {
			n.past = nil
		}
	}
	for _, name := range names {
		if n := w.tally.name(name); n.past == nil {
			retained := w.board.node.Past(name, eventsMax)
			n.past = &past{since: retained.Since, read: retained.Applied}
			for i := range retained.Changes {
				n.past.add(&retained.Changes[i])
			}
		}
	}
}

// add records a change, evicting the oldest if necessary.
func (p *past) add(c *api.Change) {
	p.since = cmp.Or(p.since, c.At)
	if len(p.events) == eventsMax {
		p.since = api.Instant(p.events[0].At) * api.Instant(api.Millisecond)
		p.events[0] = event{} // release the strings
		p.events = p.events[1:]
	}
	who := whoIs(display.OfChange(c))
	e := event{kind: c.Kind, of: spanID{grant: api.GrantRef{Session: c.Session, Grant: c.Grant}}, Event: Event{
		At: millis(c.At), Kind: c.Kind.String(), Token: c.Token,
		Client: who.Client, Session: c.Session, Label: who.Label, Owner: who.Owner,
	}}
	if c.Kind == api.ChangeQueued || c.Kind == api.ChangeLeft {
		e.of = spanID{turn: c.Turn}
	}
	if c.Kind == api.ChangeEnded || c.Kind == api.ChangeLeft {
		e.Reason = c.Reason.String()
	}
	p.events = append(p.events, e)
}

// describe adds the events and the timeline to d. Spans that last come from d's holders and waiters
// rather than from events, because they can be older than any event.
func (p *past) describe(d *Detail) {
	d.Since = millis(p.since)
	d.Recent, d.Timeline = []Event{}, []Span{}
	begun := make(map[spanID]Event)
	for _, e := range p.events {
		switch e.kind {
		case api.ChangeGranted, api.ChangeQueued:
			begun[e.of] = e.Event
		case api.ChangeEnded, api.ChangeLeft:
			start := cmp.Or(begun[e.of], Event{At: d.Since, Client: e.Client})
			e.Client = start.Client // the end of an etcd client's hold lacks its lease
			d.Timeline = append(d.Timeline, Span{
				e.Client, e.Session, e.kind == api.ChangeEnded, start.At, new(e.At), e.Reason,
			})
		case api.ChangeExtended, api.ChangeLine, api.ChangeMessage, api.ChangeStored:
			// No span begins or ends.
		}
		if e.kind != api.ChangeLeft || e.Reason != api.StatusOK.String() { // a successful wait is shown as its grant
			d.Recent = append(d.Recent, e.Event)
		}
	}
	slices.Reverse(d.Recent)
	d.Recent = d.Recent[:min(len(d.Recent), recentMax)]
	for _, h := range d.Holders {
		d.Timeline = append(d.Timeline, Span{Client: h.Client, Session: h.Session, Held: true, From: h.Since})
	}
	for _, w := range d.Waiters {
		d.Timeline = append(d.Timeline, Span{Client: w.Client, Session: w.Session, From: w.Since})
	}
	slices.SortStableFunc(d.Timeline, func(a, b Span) int { return cmp.Compare(a.From, b.From) })
}
