package machine

import (
	"sync"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// eventsRemembered is how many events a subscription keeps an eventDelivery for.
const eventsRemembered = 64

// A Listener receives the events of one attached session, one at a time. Its functions must neither
// block nor call the node.
type Listener struct {
	// OnEvent returns false if there is no room for the event. The event is then repeated with the
	// next renewal, whose answer tells the client that it has missed some. The end of a session
	// must always be accepted.
	OnEvent func(*fsm.Outcome) bool
	// OnEnd is called after the last event; may be nil.
	OnEnd func()
}

// A Subscription delivers the events of one incarnation of a session to a Listener.
type Subscription struct {
	Listener
	session      fsm.SessionID
	incarnation  fsm.Incarnation
	acknowledged fsm.EventID     // last event acknowledged before attaching; entries applied late may repeat older ones
	deliveries   []eventDelivery // of the latest events, at event%eventsRemembered; nil before the first
	attach       fsm.Key         // key of the attach command
	closed       bool            // no more events are delivered
}

// An eventDelivery counts how often an event was received from the leader and from this node's own
// apply, and how often it was delivered. An entry with an event is received from both, or from the
// own apply alone, and must be delivered once, when the first copy comes. A renewal that repeats an
// event is another entry, and is delivered again.
type eventDelivery struct {
	event     fsm.EventID
	received  [2]uint16
	delivered uint16
}

// A source says how an outcome reached this node.
type source uint8

const (
	fromLeader source = iota
	fromApply
)

// Subscriptions are the listeners of this node, by session. A subscription begins when its attach
// command succeeds, which proves that the client may follow the session. Until then it costs
// nothing when the session has events or ends, however many clients try. With that answer come all
// unacknowledged events, in order. Events before the answer are not delivered, because they could
// be out of order: this node applies entries later than the leader returns the outcomes of newer
// ones, so the third event could come before the first. If the answer is a refusal, the caller
// removes the subscription.
type Subscriptions struct {
	mu        sync.Mutex // guards the fields below and all subscriptions
	bySession map[fsm.SessionID]*audience
	attaching map[fsm.Key]*Subscription // those whose attach command is not answered yet
	dropped   uint64                    // events for which a listener had no room
	closed    bool
}

// An audience has the subscriptions to the latest incarnation of a session that has any. Adding and removing one takes
// the same time for any number of them: entries wait for that.
type audience struct {
	incarnation fsm.Incarnation
	subs        map[*Subscription]struct{}
}

func NewSubscriptions() *Subscriptions {
	return &Subscriptions{
		bySession: make(map[fsm.SessionID]*audience), attaching: make(map[fsm.Key]*Subscription),
	}
}

// Add adds a subscription that begins with the answer to the attach command with the given key.
func (s *Subscriptions) Add(a *backend.Attachment, attach fsm.Key, l Listener) (*Subscription, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, backend.ErrClosed
	}
	sub := &Subscription{
		Listener: l, session: a.Session, incarnation: a.Incarnation, acknowledged: a.Seen, attach: attach,
	}
	s.attaching[attach] = sub
	return sub, nil
}

// beginLocked begins a subscription whose attach command has succeeded. It ends those to earlier incarnations of the
// session. Their clients attach again, and learn that they are fenced.
func (s *Subscriptions) beginLocked(sub *Subscription) {
	all := s.bySession[sub.session]
	if all != nil && all.incarnation < sub.incarnation {
		s.removeAllLocked(sub.session)
		all = nil
	}
	switch {
	case all == nil:
		all = &audience{incarnation: sub.incarnation, subs: make(map[*Subscription]struct{}, 1)}
		s.bySession[sub.session] = all
	case all.incarnation > sub.incarnation: // this node has received the answer late
		s.removeLocked(sub)
		return
	}
	all.subs[sub] = struct{}{}
}

func (s *Subscriptions) Remove(sub *Subscription) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removeLocked(sub)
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
	if all := s.bySession[sub.session]; all != nil {
		if delete(all.subs, sub); len(all.subs) == 0 {
			delete(s.bySession, sub.session)
		}
	}
}

func (s *Subscriptions) removeAllLocked(id fsm.SessionID) {
	if all := s.bySession[id]; all != nil {
		for sub := range all.subs {
			s.removeLocked(sub)
		}
	}
}

// FromLeader delivers events that the leader returned.
func (s *Subscriptions) FromLeader(outcomes []fsm.Outcome) { s.deliver(outcomes, fromLeader) }

// deliver delivers events to their listeners. Answers only matter if they answer an attach command.
func (s *Subscriptions) deliver(outcomes []fsm.Outcome, from source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.bySession)+len(s.attaching) == 0 {
		return
	}
	for i := range outcomes {
		o := &outcomes[i]
		if o.Kind != fsm.OutcomeResponse {
			s.deliverLocked(o, from)
		} else if sub := s.attaching[o.Key]; sub != nil {
			delete(s.attaching, o.Key)
			if o.Result.Status == fsm.StatusOK {
				s.beginLocked(sub)
			}
		}
	}
}

func (s *Subscriptions) deliverLocked(o *fsm.Outcome, from source) {
	all := s.bySession[o.Key.Session]
	if all == nil {
		return
	}
	if all.incarnation == o.Key.Incarnation {
		for sub := range all.subs {
			if !sub.deliver(o, from) {
				s.dropped++
			}
		}
	}
	if o.Kind == fsm.OutcomeEnded {
		s.removeAllLocked(o.Key.Session)
	}
}

// deliver never blocks. It returns false if the listener had no room and the event is dropped: the
// lock machine keeps it until the session acknowledges it, and repeats it with the next renewal.
func (sub *Subscription) deliver(o *fsm.Outcome, from source) bool {
	if o.Kind == fsm.OutcomeEnded {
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
		return true // already delivered when it came from the other source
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

// restored delivers all unacknowledged events from a state that was installed as a snapshot,
// because this node never applies the entries that it replaces.
func (s *Subscriptions) restored(m *Machine) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, all := range s.bySession {
		events, ended := m.undelivered(id)
		for i := range events {
			s.deliverLocked(&events[i], fromApply)
		}
		if ended {
			facts := m.Facts()
			s.deliverLocked(&fsm.Outcome{
				Kind: fsm.OutcomeEnded, Pos: -1,
				Key:    fsm.Key{Class: fsm.ClassSeq, Session: id, Incarnation: all.incarnation},
				Result: fsm.Result{Status: fsm.StatusSessionGone, Session: id, At: facts.Now, Index: facts.Applied},
			}, fromApply)
		}
	}
}

// Close ends all subscriptions and refuses new ones.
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
