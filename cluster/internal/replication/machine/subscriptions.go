package machine

import (
	"slices"
	"sync"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// eventsRemembered is how many events a subscription keeps an eventDelivery for.
const eventsRemembered = 64

// A Listener receives an attached session's events, one at a time. Its functions must not block or
// call the node.
type Listener struct {
	// OnEvent returns false if it has no room for the event. The event is then redelivered with the
	// next renewal, whose response tells the client that it missed some. OnEvent must accept the
	// event that ends the session.
	OnEvent func(*api.Outcome) bool
	// OnEnd, if not nil, is called after the last event.
	OnEnd func()
	// OnReport, if not nil, is called when the state has no connection of the session on record,
	// normally because one was reported as ended.
	OnReport func()
}

// A Subscription delivers the events of a session to a Listener.
type Subscription struct {
	Listener
	session      api.SessionID
	acknowledged api.EventID     // last event acknowledged before attaching; late entries may have older ones
	deliveries   []eventDelivery // recent events, at event%eventsRemembered; allocated lazily
	attach       api.Key         // key of the attach command
	position     int             // in its audience, once it has started
	closed       bool            // no more events are delivered
}

// An eventDelivery counts how often an event arrived from the leader and from the local apply, and
// how often it was delivered. An entry's event arrives from both sources or only from the local
// apply, and must be delivered once, on first arrival. A renewal that resends an event is a
// separate entry, so the event is delivered again.
type eventDelivery struct {
	event     api.EventID
	received  [2]uint16
	delivered uint16
}

// A source says how an outcome reached this node.
type source uint8

const (
	fromLeader source = iota
	fromApply
)

// Subscriptions holds this node's listeners, by session. A subscription starts when its attach
// command succeeds, which proves that the client may follow the session. Until then it adds no cost
// to the session's events, however many clients try. If the command is rejected, the caller removes
// the subscription.
//
// The response comes with all unacknowledged events, in order. Earlier events are not delivered,
// because they could be out of order: the leader can return an entry's outcomes before this node
// has applied older entries.
type Subscriptions struct {
	mu        sync.Mutex // guards the fields below and all subscriptions
	bySession map[api.SessionID]*audience
	attaching map[api.Key]*Subscription // awaiting the response to their attach command
	dropped   uint64                    // events for which a listener had no room
	closed    bool
}

// An audience holds the subscriptions to a session. Adding and removing take
// constant time, because they block Apply.
type audience struct {
	subs []*Subscription
}

// has reports whether sub is in the audience, which can be nil.
func (a *audience) has(sub *Subscription) bool {
	return a != nil && sub.position < len(a.subs) && a.subs[sub.position] == sub
}

// remove moves the last subscription to sub's position.
func (a *audience) remove(sub *Subscription) {
	last := len(a.subs) - 1
	a.subs[last].position = sub.position
	a.subs[sub.position] = a.subs[last]
	a.subs = slices.Delete(a.subs, last, last+1)
}

func NewSubscriptions() *Subscriptions {
	return &Subscriptions{
		bySession: make(map[api.SessionID]*audience), attaching: make(map[api.Key]*Subscription),
	}
}

// Add adds a subscription that starts when the attach command with the given key succeeds.
func (s *Subscriptions) Add(a *backend.Attachment, attach api.Key, l Listener) (*Subscription, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, backend.ErrClosed
	}
	sub := &Subscription{
		Listener: l, session: a.Session, acknowledged: a.Seen, attach: attach,
	}
	s.attaching[attach] = sub
	return sub, nil
}

// beginLocked starts a subscription whose attach command has succeeded.
func (s *Subscriptions) beginLocked(sub *Subscription) {
	all := s.bySession[sub.session]
	if all == nil {
		all = new(audience)
		s.bySession[sub.session] = all
	}
	sub.position = len(all.subs)
	all.subs = append(all.subs, sub)
}

// Remove ends a subscription, and reports whether it had started and not yet ended.
func (s *Subscriptions) Remove(sub *Subscription) (active bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	active = s.bySession[sub.session].has(sub)
	s.removeLocked(sub)
	return active
}

func (s *Subscriptions) removeLocked(sub *Subscription) {
	if sub.closed {
		return
	}
	sub.closed = true
	if sub.OnEnd != nil {
		sub.OnEnd()
	}
	delete(s.attaching, sub.attach)
	if all := s.bySession[sub.session]; all.has(sub) {
		all.remove(sub)
		if len(all.subs) == 0 {
			delete(s.bySession, sub.session)
		}
	}
}

func (s *Subscriptions) removeAllLocked(id api.SessionID) {
	if all := s.bySession[id]; all != nil {
		for _, sub := range slices.Backward(all.subs) {
			s.removeLocked(sub)
		}
	}
}

// FromLeader delivers events that the leader returned.
func (s *Subscriptions) FromLeader(outcomes []api.Outcome) { s.deliver(outcomes, fromLeader) }

// deliver passes events to their listeners. It ignores responses, except to attach commands.
func (s *Subscriptions) deliver(outcomes []api.Outcome, from source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.bySession)+len(s.attaching) == 0 {
		return
	}
	for i := range outcomes {
		o := &outcomes[i]
		if o.Kind != api.OutcomeResponse {
			s.deliverLocked(o, from)
		} else if sub := s.attaching[o.Key]; sub != nil {
			delete(s.attaching, o.Key)
			if o.Result.Status == api.StatusOK {
				s.beginLocked(sub)
			}
		}
	}
}

func (s *Subscriptions) deliverLocked(o *api.Outcome, from source) {
	all := s.bySession[o.Key.Session]
	if all == nil {
		return
	}
	for _, sub := range all.subs {
		if !sub.deliver(o, from) {
			s.dropped++
		}
	}
	if o.Kind == api.OutcomeEnded {
		s.removeAllLocked(o.Key.Session)
	}
}

// reported notifies the sessions that the commands have left without a connection on record.
func (s *Subscriptions) reported(m *Machine, commands []api.Command) {
	for i := range commands {
		switch c := &commands[i]; c.Op {
		case api.OpDisconnect:
			s.mu.Lock()
			s.bySession[c.For].reportIfDetached(m, c.For)
			s.mu.Unlock()
		default:
		}
	}
}

// reportIfDetached notifies one listener, if any, unless the session has a connection on record.
func (a *audience) reportIfDetached(m *Machine, id api.SessionID) {
	if a == nil || !m.needsAttach(id) {
		return
	}
	for _, sub := range a.subs {
		if sub.OnReport != nil {
			sub.OnReport()
			return
		}
	}
}

func (m *Machine) needsAttach(id api.SessionID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.NeedsAttach(id)
}

// deliver never blocks. It returns false if the event was dropped because the listener had no room.
// The state machine keeps the event until it is acknowledged, and resends it with the next renewal.
func (sub *Subscription) deliver(o *api.Outcome, from source) bool {
	if o.Kind == api.OutcomeEnded {
		return sub.OnEvent(o)
	}
	if o.Event <= sub.acknowledged {
		return true
	}
	if sub.deliveries == nil {
		sub.deliveries = make([]eventDelivery, eventsRemembered)
	}
	d := &sub.deliveries[o.Event%eventsRemembered]
	if d.event != o.Event {
		*d = eventDelivery{event: o.Event}
	}
	d.received[from]++
	if d.received[from] <= d.delivered {
		return true // already delivered from the other source
	}
	d.delivered = d.received[from]
	return sub.OnEvent(o)
}

// Counts returns how many sessions have listeners, and how many events were dropped.
func (s *Subscriptions) Counts() (attached int, dropped uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.bySession), s.dropped
}

// restored delivers all unacknowledged events from an installed snapshot, because this node never
// applies the entries that it replaces.
func (s *Subscriptions) restored(m *Machine) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, all := range s.bySession {
		events, ended := m.undelivered(id)
		for i := range events {
			s.deliverLocked(&events[i], fromApply)
		}
		all.reportIfDetached(m, id)
		if ended {
			facts := m.Facts()
			s.deliverLocked(&api.Outcome{
				Kind: api.OutcomeEnded, Pos: -1,
				Key:    api.Key{Class: api.ClassSeq, Session: id},
				Result: api.Result{Status: api.StatusSessionGone, Session: id, At: facts.Now, Index: facts.Applied},
			}, fromApply)
		}
	}
}

// Close ends all subscriptions and rejects new ones.
func (s *Subscriptions) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for id := range s.bySession {
		s.removeAllLocked(id)
	}
	for _, sub := range s.attaching {
		s.removeLocked(sub)
	}
}
