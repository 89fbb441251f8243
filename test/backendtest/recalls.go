package backendtest

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func recallClauses() []clause {
	return []clause{
		{"a holder learns that its lock is wanted", recalls, wantedHolder},
		{"a try waits for the response to a recall", caches, tryAwaitsRecall},
		{"a cached grant ends if its holder does not respond", caches, recallDeadline},
		{"a cached lock fails a try only while it is in use", caches, tryOfCachedLock},
		{"a writer recalls all cached readers", caches | shared, writerRecallsReaders},
	}
}

// cache acquires a free name as a cached grant.
func (s *session) cache(name string) api.Result {
	s.t.Helper()
	c := s.acquire(name, 0, 0)
	c.Cache = api.BlockMin
	r := s.want(s.do(c), api.StatusOK)
	if r.BlockSize() != api.BlockMin {
		s.t.Fatalf("not cached: %+v", r)
	}
	return r
}

// acknowledge is like nextIs, and marks the event as seen.
func (s *session) acknowledge(events <-chan api.Outcome, kind api.OutcomeKind, status api.Status) api.Result {
	s.t.Helper()
	o := s.nextIs(events, kind, status)
	s.seen = o.Event
	return o.Result
}

func wantedHolder(t *testing.T, b backend.Backend) {
	holder, other := newUser(t, b), newUser(t, b)
	n := name("wanted")
	g := holder.take(holder.Mutex(n))
	wanted := g.Wanted()
	other.busy(other.Mutex(n))
	select {
	case <-wanted:
		t.Fatal("a try makes the lock wanted")
	default:
	}
	p := other.queue(other.Mutex(n), 1)
	select {
	case <-wanted:
	case <-holder.ctx.Done():
		t.Fatal("the holder is not notified")
	}
	holder.release(g)
	other.granted(p)
}

func tryAwaitsRecall(t *testing.T, b backend.Backend) {
	holder, other := openSession(t, b, api.Hour), openSession(t, b, api.Hour)
	recalled, decided := holder.attach(holder.ctx), other.attach(other.ctx)
	for op, want := range map[api.Op]api.Status{api.OpRelease: api.StatusOK, api.OpKeep: api.StatusBusy} {
		n := name("recall")
		g := holder.cache(n)
		other.want(other.do(other.acquire(n, 0, 0)), api.StatusQueued)
		if r := holder.acknowledge(recalled, api.OutcomeRecall, api.StatusOK); r.Grant != g.Grant {
			t.Fatalf("%+v recalls %+v", r, g)
		}
		response := api.Command{Op: op, Grant: g.Grant}
		if op == api.OpKeep {
			response.Token = g.Token + 1
		}
		if holder.do(holder.numbered(response)).Status == api.StatusNotHeld { // a busy host has missed the deadline
			holder.acknowledge(recalled, api.OutcomeLoss, api.StatusRecallTimeout)
			want = api.StatusOK
		}
		other.acknowledge(decided, api.OutcomeGranted, want)
		if l := other.inspect(n); l.Holds != 1 || l.Cached != 0 || l.Holders[0].Token <= g.Token {
			t.Errorf("%+v after %+v", l, g)
		}
	}
}

func recallDeadline(t *testing.T, b backend.Backend) {
	holder, other := openSession(t, b, api.Hour), newUser(t, b)
	events := holder.attach(holder.ctx)
	n, m := name("deadline"), name("unwanted")
	g := holder.cache(n)
	holder.cache(m)
	if next := other.take(other.Mutex(n)); api.Token(next.Token) < g.Token+api.BlockMin {
		t.Errorf("token %d is in the block from %d", next.Token, g.Token)
	}
	recall := holder.acknowledge(events, api.OutcomeRecall, api.StatusOK)
	loss := holder.acknowledge(events, api.OutcomeLoss, api.StatusRecallTimeout)
	if loss.Grant != g.Grant || loss.At.Sub(recall.At) < api.RecallTimeout {
		t.Errorf("recall %+v, loss %+v", recall, loss)
	}
	if l := holder.inspect(m); l.Cached != 1 {
		t.Errorf("the session's other lock: %+v", l)
	}
}

func tryOfCachedLock(t *testing.T, b backend.Backend) {
	holder, other := newUser(t, b), newUser(t, b)
	for _, inUse := range []bool{false, true} {
		n := name("cached")
		m := holder.Mutex(n).WithCache(time.Hour)
		first := holder.take(m)
		holder.release(first)
		last := holder.take(m)
		if inUse {
			other.busy(other.Mutex(n))
		}
		holder.release(last)
		if next := other.take(other.Mutex(n)); first.Token >= last.Token || last.Token >= next.Token {
			t.Errorf("tokens %d, %d, %d", first.Token, last.Token, next.Token)
		}
		holder.busy(m)
	}
}

// There are more recalls than a session's event channel buffers.
func writerRecallsReaders(t *testing.T, b backend.Backend) {
	readers, writer := newUser(t, b), newUser(t, b)
	n := name("readers")
	var pending []*lockapi.Pending
	for range 100 {
		pending = append(pending, readers.RWMutex(n).WithCache(time.Hour).RAcquireAsync(readers.ctx))
	}
	var grants []*lockapi.Grant
	for _, p := range pending {
		grants = append(grants, readers.granted(p))
	}
	readers.release(grants...)
	writer.take(writer.RWMutex(n))
	readers.busy(reading{readers.RWMutex(n).WithCache(time.Hour)})
}
