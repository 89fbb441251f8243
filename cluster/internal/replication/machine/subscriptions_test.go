package machine

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// eventsBuffered is the capacity of these tests' listeners.
const eventsBuffered = 64

// A listener is a Subscription with the events that it got.
type listener struct {
	*Subscription
	Events chan api.Outcome
}

func listen(s *Subscriptions, seen api.EventID) listener {
	events := make(chan api.Outcome, eventsBuffered+1)
	sub, err := s.Add(&backend.Attachment{Session: 1, Seen: seen}, attachKey, Listener{
		OnEvent: func(o *api.Outcome) bool {
			if len(events) == eventsBuffered && o.Kind != api.OutcomeEnded {
				return false
			}
			events <- *o
			return true
		},
		OnEnd: func() { close(events) },
	})
	if err != nil {
		panic(err)
	}
	return listener{sub, events}
}

var (
	attachKey    = api.Key{Class: api.ClassNonce, Session: 5, Seq: 6}
	attachAnswer = []api.Outcome{{Kind: api.OutcomeResponse, Key: attachKey, Result: api.Result{Status: api.StatusOK}}}
)

// Missed events come first, in order. This node may apply an entry from before the attach after, or
// while, the leader responds to the attach.
func TestAttachGetsEventsInOrder(t *testing.T) {
	events := func(ids ...api.EventID) (all []api.Outcome) {
		for _, id := range ids {
			all = append(all, api.Outcome{Kind: api.OutcomeLoss, Event: id, Key: api.Key{Session: 1}})
		}
		return all
	}
	for _, first := range []source{fromLeader, fromApply} {
		s := NewSubscriptions()
		sub := listen(s, 0)
		s.deliver(events(2), fromApply) // from an entry before the attach; event 1 was applied earlier
		if len(sub.Events) != 0 {
			t.Fatal("got an event before the attach was answered")
		}
		s.deliver(append(slices.Clone(attachAnswer), events(1, 2)...), first)
		s.deliver(events(3), fromApply)
		for id := range api.EventID(3) {
			if o := <-sub.Events; o.Event != id+1 {
				t.Errorf("event %d in place %d", o.Event, id+1)
			}
		}
		s.Remove(sub.Subscription)
		if len(s.attaching) != 0 {
			t.Error("still attaching")
		}
	}
	s := NewSubscriptions()
	sub := listen(s, 0)
	s.Remove(sub.Subscription)
	if len(s.attaching)+len(s.bySession) != 0 {
		t.Error("remembered after it was given up")
	}
}

// A slow reader loses no events: those that did not fit are redelivered with the next renewal.
func TestSlowReaderGetsEveryEvent(t *testing.T) {
	s := NewSubscriptions()
	sub := listen(s, 0)
	s.deliver(attachAnswer, fromLeader)
	const n = eventsBuffered + 5
	var events []api.Outcome
	for i := range n {
		events = append(events, api.Outcome{
			Kind: api.OutcomeLoss, Event: api.EventID(i + 1), Key: api.Key{Session: 1},
		})
	}
	s.deliver(events, fromLeader)
	_, dropped := s.Counts()
	s.deliver(events, fromApply)
	if len(sub.Events) != eventsBuffered || dropped != n-eventsBuffered {
		t.Fatalf("%d in the channel, %d dropped", len(sub.Events), dropped)
	}
	for i := range eventsBuffered {
		if o := <-sub.Events; o.Event != api.EventID(i+1) {
			t.Fatalf("event %d in place %d", o.Event, i+1)
		}
	}
	s.deliver(events[eventsBuffered:], fromApply) // resent by a renewal
	s.deliver(events[eventsBuffered:], fromLeader)
	other := api.Outcome{Kind: api.OutcomeLoss, Event: 99, Key: api.Key{Session: 2}}
	s.deliver([]api.Outcome{other, {Kind: api.OutcomeResponse, Key: api.Key{Session: 1}}}, fromApply)
	ended := api.Outcome{Kind: api.OutcomeEnded, Key: api.Key{Session: 1}}
	s.deliver([]api.Outcome{ended, ended}, fromLeader)
	for i := eventsBuffered; i < n; i++ {
		if o := <-sub.Events; o.Event != api.EventID(i+1) {
			t.Fatalf("event %d in place %d", o.Event, i+1)
		}
	}
	if o := <-sub.Events; o.Kind != api.OutcomeEnded {
		t.Errorf("got %+v; want the session's end", o)
	}
	if _, open := <-sub.Events; open {
		t.Error("open after the end")
	}
}

// An event is delivered once for each entry that contains it, whether it arrives first from the
// leader or from the local apply. When a renewal resends it, it is delivered again.
func TestEventsFromTwoSources(t *testing.T) {
	s := NewSubscriptions()
	sub := listen(s, 0)
	s.deliver(attachAnswer, fromApply)
	event := []api.Outcome{{Kind: api.OutcomeLoss, Event: 7, Key: api.Key{Session: 1}}}
	for i, step := range []struct {
		from source
		want int
	}{
		{fromLeader, 1}, {fromApply, 0}, // as usual
		{fromLeader, 1}, {fromLeader, 1}, {fromApply, 0}, {fromApply, 0}, // two renewals
		{fromApply, 1}, {fromApply, 1}, // the leader returns it to another node
	} {
		s.deliver(event, step.from)
		if got := len(sub.Events); got != step.want {
			t.Fatalf("step %d: given %d times, want %d", i, got, step.want)
		}
		for len(sub.Events) > 0 {
			<-sub.Events
		}
	}
	next := []api.Outcome{{Kind: api.OutcomeLoss, Event: 7 + eventsRemembered, Key: event[0].Key}}
	s.deliver(next, fromLeader)
	if len(sub.Events) != 1 {
		t.Error("a new event was mistaken for the one that it replaces in memory")
	}
	later := listen(s, 7)
	s.deliver(attachAnswer, fromApply)
	s.deliver(event, fromApply)
	if len(later.Events) != 0 {
		t.Error("got an event that was acknowledged before the attach")
	}
}

// addListener adds a subscription whose attach command succeeds.
func addListener(t *testing.T, s *Subscriptions, id api.SessionID, l Listener) *Subscription {
	t.Helper()
	key := api.Key{Class: api.ClassNonce, Seq: 1}
	sub, err := s.Add(&backend.Attachment{Session: id}, key, l)
	require.NoError(t, err)
	s.deliver([]api.Outcome{{Kind: api.OutcomeResponse, Key: key, Result: api.Result{Status: api.StatusOK}}}, fromApply)
	return sub
}

// Applying an entry blocks all clients. So ending a session must cost nothing for clients that are
// only trying to attach to it, and one call for each that is attached.
func TestManyListenersOfOneSession(t *testing.T) {
	s, notified := NewSubscriptions(), 0
	const many = 1 << 10
	onEvent := func(*api.Outcome) bool { notified++; return true }
	for i := range api.Seq(many) {
		key := api.Key{Class: api.ClassNonce, Session: 1, Seq: i}
		if _, err := s.Add(&backend.Attachment{Session: 1}, key, Listener{OnEvent: onEvent}); err != nil {
			t.Fatal(err)
		}
	}
	require.Empty(t, s.bySession, "events would visit clients that have not attached")
	ended := []api.Outcome{{Kind: api.OutcomeEnded, Key: api.Key{Session: 1}}}
	s.deliver(ended, fromApply)
	if notified != 0 {
		t.Errorf("%d clients that had not attached were notified", notified)
	}
	for range many {
		addListener(t, s, 1, Listener{OnEvent: onEvent})
	}
	s.deliver(ended, fromApply)
	if notified != many || len(s.bySession) != 0 {
		t.Errorf("%d of %d were notified, and %d sessions remain", notified, many, len(s.bySession))
	}
}

// Listeners get the events that a snapshot has replaced: a grant, and the end of the session.
func TestEventsFromASnapshot(t *testing.T) {
	m, leader := newTestMachine(t), newTestMachine(t)
	sub := listen(m.Subs, 0)
	m.Subs.deliver(attachAnswer, fromApply)
	acquire := func(id api.SessionID) api.Command {
		return api.Command{
			Op: api.OpAcquire, Session: id, Seq: 1, Mark: 1, Wait: api.Forever,
			Specs: []api.LockSpec{backend.Exclusive("n")},
		}
	}
	leader.run(fsm.Check{}, openCommand(1), openCommand(2), acquire(2), acquire(1))
	for i, want := range []api.OutcomeKind{api.OutcomeGranted, api.OutcomeEnded} {
		leader.run(fsm.Check{}, api.Command{Op: api.OpClose, Session: api.SessionID(2 - i), Seq: 2, Mark: 1})
		m.installSnapshotOf(leader)
		if len(sub.Events) != 1 {
			t.Fatalf("snapshot %d: %d events", i, len(sub.Events))
		}
		if got := <-sub.Events; got.Kind != want || want == api.OutcomeEnded && got.Pos != -1 {
			t.Errorf("snapshot %d: %+v", i, got)
		}
	}
	attached, _ := m.Subs.Counts()
	if taken, installed := leader.Counts().SnapshotsTaken, m.Counts().SnapshotsInstalled; attached != 0 || taken != 2 ||
		installed != 2 {
		t.Errorf("%d sessions attached; %d snapshots taken, %d installed", attached, taken, installed)
	}
}
