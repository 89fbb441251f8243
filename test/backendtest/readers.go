package backendtest

import (
	"errors"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func readerClauses() []clause {
	return []clause{
		{"readers have their own tokens, and wait behind a writer", shared | fair | fencing, sharedMode},
		{"a writer waits for every reader", shared, readersShare},
		{"a writer excludes readers", shared, writerExcludesReaders},
		{"readers behind a writer are granted together", shared | fair, readersWaitBehindWriter},
		{"a withdrawn writer lets the readers behind it in", shared | fair, withdrawnWriterLetsReadersIn},
		{"a reader gets its lock again although a writer waits", shared | fair, readerPassesWriter},
		{"a stream of readers does not starve a writer", shared | fair, func(t *testing.T, b backend.Backend) {
			writerAmongReaders(t, b, b)
		}},
		{"an owner cannot be both a reader and a writer", shared, modesConflict},
	}
}

func sharedMode(t *testing.T, b backend.Backend) {
	s, other := openSession(t, b, api.Hour), openSession(t, b, api.Hour)
	n := name("shared")
	one := s.want(s.do(s.acquireAs("a", 0, backend.Shared(n))), api.StatusOK)
	two := s.want(s.do(s.acquireAs("b", 0, backend.Shared(n))), api.StatusOK)
	if one.Token == two.Token {
		t.Errorf("two readers have the same token: %+v", two)
	}
	events := other.attach(other.ctx)
	writer := other.acquire(n, api.Forever, 0)
	other.want(other.do(writer), api.StatusQueued)
	busy := s.want(s.do(s.acquireAs("c", 0, backend.Shared(n))), api.StatusBusy)
	if blamed, _ := busy.Blamed(); blamed != 0 {
		t.Errorf("a reader behind a writer: %+v", busy)
	}
	again := s.want(s.do(s.acquireAs("a", 0, backend.Shared(n))), api.StatusOK)
	if again.Token != one.Token || again.Count != 2 {
		t.Errorf("re-entry of a reader: %+v", again)
	}
	if v := s.inspect(n); len(v.Holders) != 2 || v.Holds != 2 || v.Waits != 1 || v.Holders[0].Mode != api.Shared {
		t.Errorf("got %+v; want two readers and one waiter", v)
	}
	for _, g := range []api.GrantID{one.Grant, two.Grant, again.Grant} {
		s.want(s.do(s.release(g)), api.StatusOK)
	}
	if o := other.nextIs(events, api.OutcomeGranted, api.StatusOK); o.Key.Seq != writer.Seq ||
		o.Result.Token <= two.Token {
		t.Errorf("the writer: %+v", o)
	}
}

func readersShare(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("readers")
	first := u.take(reading{u.RWMutex(n)})
	second := u.take(reading{u.RWMutex(n)})
	third := other.take(reading{other.RWMutex(n)})
	other.busy(other.RWMutex(n))
	u.release(first, second)
	u.busy(u.Mutex(n)) // the same lock
	other.release(third)
	u.take(u.RWMutex(n))
}

func writerExcludesReaders(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("writer")
	g := u.take(u.RWMutex(n))
	other.busy(reading{other.RWMutex(n)})
	u.busy(reading{u.RWMutex(n)})
	u.release(g)
	other.take(reading{other.RWMutex(n)})
}

func readersWaitBehindWriter(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("behind")
	held := u.take(reading{u.RWMutex(n)})
	writer := other.queue(other.RWMutex(n), 1)
	u.busy(reading{u.RWMutex(n)})
	first, second := u.queue(reading{u.RWMutex(n)}, 2), other.queue(reading{other.RWMutex(n)}, 3)
	u.release(held)
	writes := other.granted(writer)
	u.waits(first, 1)
	other.waits(second, 2)
	other.release(writes)
	u.granted(first) // granted together: neither has been released
	other.granted(second)
}

func withdrawnWriterLetsReadersIn(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("withdrawn")
	u.take(reading{u.RWMutex(n)})
	writer := other.queue(other.RWMutex(n), 1)
	reader := u.queue(reading{u.RWMutex(n)}, 2)
	other.withdraw(writer)
	u.granted(reader)
}

func readerPassesWriter(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("again")
	r := reading{u.RWMutex(n).WithReentrantOwner("o")}
	first := u.take(r)
	writer := other.queue(other.RWMutex(n), 1)
	if second := u.take(r); second.Count() != 2 {
		t.Errorf("count %d", second.Count())
	} else {
		u.release(first, second)
	}
	other.granted(writer)
}

func modesConflict(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	for _, held := range []lockapi.Mode{lockapi.ModeShared, lockapi.ModeExclusive} {
		m := u.RWMutex(name("upgrade")).WithReentrantOwner("o")
		locks := map[lockapi.Mode]lock{lockapi.ModeShared: reading{m}, lockapi.ModeExclusive: m}
		g := u.take(locks[held])
		delete(locks, held)
		for _, l := range locks {
			conflict := new(lockapi.ConflictError)
			if err := u.refusal(l, lockapi.ErrConflict); !errors.As(err, &conflict) || conflict.Mode != held {
				t.Errorf("while it is held in mode %s: %v", held, err)
			}
			u.release(g)
			u.take(l)
		}
	}
}
