package backendtest

import (
	"sync"
	"testing"

	"github.com/lockd-io/lockd/fsm"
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
	s := openSession(t, b, fsm.Hour)
	if again := s.do(s.open); again.Status != fsm.StatusOK || again.Session != s.id {
		t.Errorf("the same open: %+v, want session %d", again, s.id)
	}
	stolen := s.open
	stolen.Secret[0]++
	s.want(s.do(stolen), fsm.StatusBadSecret)
	if other := openSession(t, b, fsm.Hour); other.id == s.id {
		t.Error("two opens returned the same session")
	}
}

func repeat(t *testing.T, b backend.Backend) {
	s := openSession(t, b, fsm.Hour)
	c := s.acquire(name("repeat"), 0, 0)
	first := s.want(s.do(c), fsm.StatusOK)
	if again := s.do(c); again != first {
		t.Errorf("again: %+v, first: %+v", again, first)
	}
	c = s.release(first.Grant)
	c.Mark-- // keeps the acquire's result
	s.want(s.do(c), fsm.StatusOK)
	s.want(s.do(c), fsm.StatusOK) // not StatusNotHeld
	s.want(s.do(s.release(first.Grant)), fsm.StatusNotHeld)
}

func repeatConcurrently(t *testing.T, b backend.Backend) {
	s := openSession(t, b, fsm.Hour)
	for range 20 {
		c := s.acquire(name("concurrent"), 0, 0)
		var responses [4]fsm.Result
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
			if r != responses[0] || r.Status != fsm.StatusOK {
				t.Fatalf("responses differ: %+v and %+v", r, responses[0])
			}
		}
	}
}

func seqReused(t *testing.T, b backend.Backend) {
	s := openSession(t, b, fsm.Hour)
	held := name("reused")
	c := s.acquire(held, 0, 0)
	granted := s.do(c)
	s.want(granted, fsm.StatusOK)
	release := s.release(granted.Grant) // otherwise a backend may keep it until the session expires
	release.Mark = c.Mark
	s.want(s.do(release), fsm.StatusOK)
	c.Specs = []fsm.LockSpec{{Name: name("other"), Kind: fsm.KindLock, Mode: fsm.Exclusive}}
	s.want(s.do(c), fsm.StatusSeqReused)
	s.want(s.do(s.renew()), fsm.StatusSessionGone)
	if v := s.inspect(c.Specs[0].Name); v.Kind != 0 {
		t.Errorf("the second command was executed: %+v", v)
	}
}

func refusals(t *testing.T, b backend.Backend) {
	s, other := openSession(t, b, fsm.Hour), openSession(t, b, fsm.Hour)
	n := name("refusals")
	g := s.hold(n)
	c := s.acquire(n, 0, 0)
	c.Specs = []fsm.LockSpec{{Name: "", Kind: fsm.KindLock, Mode: fsm.Exclusive}}
	s.want(s.do(c), fsm.StatusInvalid)
	other.want(other.do(other.acquire(n, 0, 0)), fsm.StatusBusy)
	other.want(other.do(other.release(g.Grant)), fsm.StatusNotHeld)
	fenced := s.renew()
	fenced.Incarnation++
	s.want(s.do(fenced), fsm.StatusFenced)
	gone := s.renew()
	gone.Session = 1 << 60
	s.want(s.do(gone), fsm.StatusSessionGone)
	gone.Session = 0
	s.want(s.do(gone), fsm.StatusInvalid)
	s.want(s.do(fsm.Command{Op: fsm.OpOpen, Nonce: nonce(), TTL: 1}), fsm.StatusInvalid)
	if v := s.inspect(n); len(v.Holders) != 1 || v.Holders[0].Session != s.id || v.Holders[0].Count != 1 {
		t.Errorf("a refusal changed something: %+v", v)
	}
}

// A submitter is a backend that also has Do with a callback.
type submitter interface {
	Submit(c fsm.Command, respond func(fsm.Key, fsm.Result, error))
}

func submit(t *testing.T, b backend.Backend) {
	sub, ok := b.(submitter)
	if !ok {
		return // Submit is optional
	}
	s := openSession(t, b, fsm.Hour)
	type response struct {
		key fsm.Key
		r   fsm.Result
		err error
	}
	responses := make(chan response, 2)
	c := s.acquire(name("submit"), 0, 0)
	sub.Submit(c, func(k fsm.Key, r fsm.Result, err error) { responses <- response{k, r, err} })
	select {
	case a := <-responses:
		if a.err != nil || a.key != c.Key() || a.r.Status != fsm.StatusOK || a.r != s.do(c) {
			t.Errorf("%+v, %v", a.r, a.err)
		}
	case <-s.ctx.Done():
		t.Fatal("no response")
	}
	other := openSession(t, b, fsm.Hour)
	sub.Submit(other.open, func(k fsm.Key, r fsm.Result, err error) { responses <- response{k, r, err} })
	if a := <-responses; a.err != nil || a.r.Session != other.id {
		t.Errorf("a submitted open with the secret of session %d: %+v, %v", other.id, a.r, a.err)
	}
}

func capabilities(t *testing.T, b backend.Backend) {
	if c := b.Capabilities(); c.Backend == "" || c.Survives == 0 {
		t.Errorf("%+v", c)
	}
}

func repeatRefusal(t *testing.T, b backend.Backend) {
	holder, s := openSession(t, b, fsm.Hour), openSession(t, b, fsm.Hour)
	n := name("refused")
	g := holder.hold(n)
	c := s.acquire(n, 0, 0)
	first := s.want(s.do(c), fsm.StatusBusy)
	holder.want(holder.do(holder.release(g.Grant)), fsm.StatusOK)
	if again := s.do(c); again != first {
		t.Errorf("again: %+v, first: %+v", again, first)
	}
	holder.hold(n)
}

func repeatRelease(t *testing.T, b backend.Backend) {
	s := openSession(t, b, fsm.Hour)
	n := name("late")
	release := s.release(s.hold(n).Grant)
	release.Mark--
	s.want(s.do(release), fsm.StatusOK)
	again := s.acquire(n, 0, 0)
	again.Mark = release.Seq
	s.want(s.do(again), fsm.StatusOK)
	s.want(s.do(release), fsm.StatusOK)
	if v := s.inspect(n); len(v.Holders) != 1 {
		t.Errorf("no longer held: %+v", v)
	}
}

func otherOrder(t *testing.T, b backend.Backend) {
	s := openSession(t, b, fsm.Hour)
	var commands []fsm.Command
	for range 5 {
		c := s.acquire(name("order"), 0, 0)
		c.Mark = 1
		commands = append(commands, c)
	}
	for _, i := range []int{4, 0, 3, 1, 2} {
		s.want(s.do(commands[i]), fsm.StatusOK)
	}
}
