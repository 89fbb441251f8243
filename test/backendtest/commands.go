package backendtest

import (
	"sync"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func commandClauses() []clause {
	return []clause{
		{"a retried open returns the same session", 0, openTwice},
		{"a retry gets the first response", 0, repeat},
		{"concurrent retries get the same response", 0, repeatConcurrently},
		{"a retry of a rejected command is rejected again", 0, repeatRefusal},
		{"a delayed duplicate of a release does not release a later grant", 0, repeatRelease},
		{"commands may arrive in another order", 0, otherOrder},
		{"reusing a sequence number ends the session", 0, seqReused},
		{"refusals have a status", 0, refusals},
		{"Submit does the same as Do", 0, submit},
		{"a backend has a name and says what its grants survive", 0, capabilities},
	}
}

func openTwice(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	if again := s.do(s.open); again.Status != api.StatusOK || again.Session != s.id {
		t.Errorf("the same open: %+v, want session %d", again, s.id)
	}
	stolen := s.open
	stolen.Secret[0]++
	s.want(s.do(stolen), api.StatusBadSecret)
	if other := openSession(t, b, api.Hour); other.id == s.id {
		t.Error("two opens returned the same session")
	}
}

func repeat(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	c := s.acquire(name("repeat"), 0, 0)
	first := s.want(s.do(c), api.StatusOK)
	if again := s.do(c); again != first {
		t.Errorf("again: %+v, first: %+v", again, first)
	}
	c = s.release(first.Grant)
	c.Mark-- // keeps the acquire's result
	s.want(s.do(c), api.StatusOK)
	s.want(s.do(c), api.StatusOK) // not StatusNotHeld
	s.want(s.do(s.release(first.Grant)), api.StatusNotHeld)
}

func repeatConcurrently(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	for range 20 {
		c := s.acquire(name("concurrent"), 0, 0)
		var responses [4]api.Result
		var wg sync.WaitGroup
		for i := range responses {
			wg.Go(func() {
				r, err := s.b.Do(s.ctx, c)
				if err != nil {
					t.Errorf("do: %v", err)
				}
				responses[i] = r
			})
		}
		wg.Wait()
		for _, r := range responses {
			if r != responses[0] || r.Status != api.StatusOK {
				t.Fatalf("responses differ: %+v and %+v", r, responses[0])
			}
		}
	}
}

func seqReused(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	held := name("reused")
	c := s.acquire(held, 0, 0)
	granted := s.do(c)
	s.want(granted, api.StatusOK)
	release := s.release(granted.Grant) // otherwise a backend may keep it until the session expires
	release.Mark = c.Mark
	s.want(s.do(release), api.StatusOK)
	c.Specs = []api.LockSpec{{Name: name("other"), Kind: api.KindLock, Mode: api.Exclusive}}
	s.want(s.do(c), api.StatusSeqReused)
	s.want(s.do(s.renew()), api.StatusSessionGone)
	if v := s.inspect(c.Specs[0].Name); v.Kind != 0 {
		t.Errorf("the second command was executed: %+v", v)
	}
}

func refusals(t *testing.T, b backend.Backend) {
	s, other := openSession(t, b, api.Hour), openSession(t, b, api.Hour)
	n := name("refusals")
	g := s.hold(n)
	c := s.acquire(n, 0, 0)
	c.Specs = []api.LockSpec{{Name: "", Kind: api.KindLock, Mode: api.Exclusive}}
	s.want(s.do(c), api.StatusInvalid)
	other.want(other.do(other.acquire(n, 0, 0)), api.StatusBusy)
	other.want(other.do(other.release(g.Grant)), api.StatusNotHeld)
	gone := s.renew()
	gone.Session = 1 << 60
	s.want(s.do(gone), api.StatusSessionGone)
	gone.Session = 0
	s.want(s.do(gone), api.StatusInvalid)
	s.want(s.do(api.Command{Op: api.OpOpen, Nonce: nonce(), TTL: 1}), api.StatusInvalid)
	if v := s.inspect(n); len(v.Holders) != 1 || v.Holders[0].Session != s.id || v.Holders[0].Count != 1 {
		t.Errorf("a refusal changed something: %+v", v)
	}
}

// A submitter is a backend that also has Do with a callback.
type submitter interface {
	Submit(c api.Command, respond func(api.Key, api.Result, error))
}

func submit(t *testing.T, b backend.Backend) {
	sub, ok := b.(submitter)
	if !ok {
		return // Submit is optional
	}
	s := openSession(t, b, api.Hour)
	type response struct {
		key api.Key
		r   api.Result
		err error
	}
	responses := make(chan response, 2)
	c := s.acquire(name("submit"), 0, 0)
	sub.Submit(c, func(k api.Key, r api.Result, err error) { responses <- response{k, r, err} })
	select {
	case a := <-responses:
		if a.err != nil || a.key != c.Key() || a.r.Status != api.StatusOK || a.r != s.do(c) {
			t.Errorf("got %+v, %v; want StatusOK under the command's key, as from Do", a.r, a.err)
		}
	case <-s.ctx.Done():
		t.Fatal("no response")
	}
	other := openSession(t, b, api.Hour)
	sub.Submit(other.open, func(k api.Key, r api.Result, err error) { responses <- response{k, r, err} })
	if a := <-responses; a.err != nil || a.r.Session != other.id {
		t.Errorf("a submitted open with the secret of session %d: %+v, %v", other.id, a.r, a.err)
	}
}

func capabilities(t *testing.T, b backend.Backend) {
	if c := b.Capabilities(); c.Backend == "" || c.Survives == 0 {
		t.Errorf("got %+v; want a name, and a failure that grants survive", c)
	}
}

func repeatRefusal(t *testing.T, b backend.Backend) {
	holder, s := openSession(t, b, api.Hour), openSession(t, b, api.Hour)
	n := name("refused")
	g := holder.hold(n)
	c := s.acquire(n, 0, 0)
	first := s.want(s.do(c), api.StatusBusy)
	holder.want(holder.do(holder.release(g.Grant)), api.StatusOK)
	again := s.do(c)
	first.DropBlocker() // it is not replicated
	again.DropBlocker()
	if again != first {
		t.Errorf("again: %+v, first: %+v", again, first)
	}
	holder.hold(n)
}

func repeatRelease(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	n := name("late")
	release := s.release(s.hold(n).Grant)
	release.Mark--
	s.want(s.do(release), api.StatusOK)
	again := s.acquire(n, 0, 0)
	again.Mark = release.Seq
	s.want(s.do(again), api.StatusOK)
	s.want(s.do(release), api.StatusOK)
	if v := s.inspect(n); len(v.Holders) != 1 {
		t.Errorf("no longer held: %+v", v)
	}
}

func otherOrder(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	var commands []api.Command
	for range 5 {
		c := s.acquire(name("order"), 0, 0)
		c.Mark = 1
		commands = append(commands, c)
	}
	for _, i := range []int{4, 0, 3, 1, 2} {
		s.want(s.do(commands[i]), api.StatusOK)
	}
}
