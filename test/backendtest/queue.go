package backendtest

import (
	"errors"
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func queueClauses() []clause {
	return []clause{
		{"waits are first come first served", fair | fencing, queue},
		{"a released lock is handed to the next waiter", fair | fencing, clientsHandOver},
		{"an acquire that does not wait leaves no waiter in the queue", 0, refusedLeavesNoPlace},
		{"the first in the queue gives up", fair, givesUp(1)},
		{"the second in the queue gives up", fair, givesUp(2)},
		{"the last in the queue gives up", fair, givesUp(3)},
		{"a client that is closed leaves the queue", fair, closedLeavesQueue},
		{"the queues of two names are independent", fair, queuesAreIndependent},
		{"a wait times out", 0, waitTimesOut},
		{"the next moves up when a wait times out", fair, timeoutMovesQueue},
		{"a retried acquire reports its current position", fair, currentPosition},
		{"an abandoned wait leaves the queue", 0, abandonWaiting},
		{"an abandoned grant is released", 0, abandonGranted},
		{"an abandoned command has no effect if it arrives later", 0, abandonBeforeArrival},
	}
}

func queue(t *testing.T, b backend.Backend) {
	first := openSession(t, b, api.Hour)
	n := name("queue")
	held := first.hold(n)
	var waiting []*session
	var events []<-chan api.Outcome
	var seqs []api.Seq
	for i := range 5 {
		s := openSession(t, b, api.Hour)
		waiting, events = append(waiting, s), append(events, s.attach(s.ctx))
		c := s.acquire(n, api.Forever, 0)
		if r := s.want(s.do(c), api.StatusQueued); r.QueuePosition() != uint32(i+1) {
			t.Fatalf("place %d, want %d", r.QueuePosition(), i+1)
		}
		seqs = append(seqs, c.Seq)
	}
	first.want(first.do(first.release(held.Grant)), api.StatusOK)
	last := held.Token
	for i, s := range waiting {
		o := s.nextIs(events[i], api.OutcomeGranted, api.StatusOK)
		if o.Key.Seq != seqs[i] || o.Result.Token <= last || o.Result.Grant == 0 {
			t.Fatalf("granted %+v after token %d", o, last)
		}
		if v := s.inspect(n); len(v.Holders) != 1 || v.Holders[0].Session != s.id || len(v.Waiters) != len(waiting)-1-i {
			t.Fatalf("after the grant of waiter %d: %+v", i, v)
		}
		last, s.seen = o.Result.Token, o.Event
		s.want(s.do(s.release(o.Result.Grant)), api.StatusOK)
	}
	if v := first.inspect(n); v.Kind != 0 {
		t.Errorf("after the last release: %+v", v)
	}
}

// startWaiting returns a session that waits for a lock held by another session. free releases the
// lock.
func startWaiting(
	t *testing.T, b backend.Backend, n string, wait api.Duration,
) (s *session, events <-chan api.Outcome, c api.Command, free func()) {
	t.Helper()
	holder := openSession(t, b, api.Hour)
	held := holder.hold(n)
	s = openSession(t, b, api.Hour)
	events = s.attach(s.ctx)
	c = s.acquire(n, wait, 0)
	// the response can arrive after a short wait has ended
	if r := s.do(c); r.Status != api.StatusTimeout || wait == api.Forever {
		s.want(r, api.StatusQueued)
	}
	return s, events, c, func() { holder.want(holder.do(holder.release(held.Grant)), api.StatusOK) }
}

func waitTimesOut(t *testing.T, b backend.Backend) {
	n := name("timeout")
	s, events, c, free := startWaiting(t, b, n, 50*api.Millisecond)
	if o := s.nextIs(events, api.OutcomeGranted, api.StatusTimeout); o.Key.Seq != c.Seq {
		t.Errorf("got %+v; want the timeout of that acquire", o)
	}
	free()
	if v := s.inspect(n); v.Kind != 0 {
		t.Errorf("granted after the timeout: %+v", v)
	}
}

func abandonWaiting(t *testing.T, b backend.Backend) {
	n := name("abandon")
	s, _, c, free := startWaiting(t, b, n, api.Forever)
	s.want(s.do(s.abandon(c.Seq)), api.StatusOK)
	if v := s.inspect(n); len(v.Waiters) != 0 {
		t.Errorf("still waiting: %+v", v)
	}
	free()
	if v := s.inspect(n); v.Kind != 0 {
		t.Errorf("granted after the abandon: %+v", v)
	}
}

func abandonGranted(t *testing.T, b backend.Backend) {
	n := name("abandon")
	s, events, c, free := startWaiting(t, b, n, api.Forever)
	free()
	s.nextIs(events, api.OutcomeGranted, api.StatusOK)
	s.want(s.do(s.abandon(c.Seq)), api.StatusOK) // the event was not acknowledged
	if v := s.inspect(n); v.Kind != 0 {
		t.Errorf("still held after the abandon of an event: %+v", v)
	}
	c = s.acquire(n, 0, 0)
	s.want(s.do(c), api.StatusOK)
	a := s.abandon(c.Seq)
	a.Mark = c.Seq // keeps the result
	s.want(s.do(a), api.StatusOK)
	if v := s.inspect(n); v.Kind != 0 {
		t.Errorf("still held after abandoning a response: %+v", v)
	}
}

func abandonBeforeArrival(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	n := name("abandon")
	c := s.acquire(n, api.Forever, 0)
	a := s.abandon(c.Seq)
	a.Mark = c.Seq
	s.want(s.do(a), api.StatusOK)
	s.want(s.do(c), api.StatusAbandoned)
	if v := s.inspect(n); v.Kind != 0 {
		t.Errorf("an acquire took effect after its abandon: %+v", v)
	}
}

func refusedLeavesNoPlace(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	m := u.Mutex(name("refused"))
	g := u.take(m)
	for range 3 {
		other.busy(other.Mutex(g.Name))
	}
	u.release(g)
	u.take(m)
}

// givesUp returns a test in which one of three waiters withdraws.
func givesUp(place int) func(t *testing.T, b backend.Backend) {
	return func(t *testing.T, b backend.Backend) {
		u, other := newUser(t, b), newUser(t, b)
		n := name("gives-up")
		held := u.take(u.Mutex(n))
		var queue []*lockapi.Pending
		for i := range 3 {
			by := []*user{other, u, other}[i]
			queue = append(queue, by.queue(by.Mutex(n), i+1))
		}
		u.withdraw(queue[place-1])
		queue = slices.Delete(queue, place-1, place)
		for i, p := range queue {
			u.waits(p, i+1)
		}
		u.release(held)
		g := u.granted(queue[0])
		u.waits(queue[1], 1)
		u.release(g)
		u.granted(queue[1])
	}
}

func closedLeavesQueue(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("closed")
	held := u.take(u.Mutex(n))
	gone, next := other.queue(other.Mutex(n), 1), u.queue(u.Mutex(n), 2)
	if err := other.Close(other.ctx); err != nil {
		t.Error(err)
	}
	if _, err := gone.Result(); !errors.Is(err, lockapi.ErrClosed) {
		t.Errorf("the acquire of the closed client: %v", err)
	}
	u.waits(next, 1)
	u.release(held)
	u.granted(next)
}

func queuesAreIndependent(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("independent")
	one, two := u.take(u.Mutex(n)), u.take(u.Mutex(n+"/2"))
	first, second := other.queue(other.Mutex(n), 1), other.queue(other.Mutex(n+"/2"), 1)
	u.release(two)
	other.granted(second)
	other.waits(first, 1)
	u.release(one)
	other.granted(first)
}

func timeoutMovesQueue(t *testing.T, b backend.Backend) {
	n := name("timeout")
	s, events, _, free := startWaiting(t, b, n, 50*api.Millisecond)
	next := openSession(t, b, api.Hour)
	granted := next.attach(next.ctx)
	next.want(next.do(next.acquire(n, api.Forever, 0)), api.StatusQueued)
	s.nextIs(events, api.OutcomeGranted, api.StatusTimeout)
	if v := s.inspect(n); len(v.Waiters) != 1 || v.Waiters[0].Session != next.id || v.Waiters[0].Position != 1 {
		t.Errorf("after the timeout: %+v", v)
	}
	free()
	next.nextIs(granted, api.OutcomeGranted, api.StatusOK)
}

func currentPosition(t *testing.T, b backend.Backend) {
	n := name("place")
	first, _, ahead, free := startWaiting(t, b, n, api.Forever)
	s := openSession(t, b, api.Hour)
	c := s.acquire(n, api.Forever, 0)
	for range 2 {
		if r := s.want(s.do(c), api.StatusQueued); r.QueuePosition() != 2 {
			t.Errorf("place %d, want 2", r.QueuePosition())
		}
	}
	first.want(first.do(first.abandon(ahead.Seq)), api.StatusOK)
	if r := s.want(s.do(c), api.StatusQueued); r.QueuePosition() != 1 {
		t.Errorf("place %d, want 1", r.QueuePosition())
	}
	free()
	s.want(s.do(c), api.StatusOK)
}

func clientsHandOver(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("handover")
	held := u.take(u.Mutex(n))
	waiting := other.queue(other.Mutex(n), 1)
	u.release(held)
	if g := other.granted(waiting); !g.Valid() || g.Token <= held.Token {
		t.Errorf("the next grant: valid %v, token %d after %d", g.Valid(), g.Token, held.Token)
	}
	u.busy(u.Mutex(n))
}
