package backendtest

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func limitClauses() []clause {
	return []clause{
		{"names have 1 to 512 bytes of UTF-8 without NUL", 0, limitOfNames},
		{"owners have at most 128 bytes of UTF-8 without NUL", 0, limitOfOwners},
		{"labels have at most 128 bytes of UTF-8 without NUL", 0, limitOfLabels},
		{"a TTL is 500 ms to 24 h", 0, limitOfTTL},
		{"a wait has a limit", 0, limitOfWait},
		{"a max hold has a limit", 0, limitOfMaxHold},
		{"an acquire of permits has 1 to the limit of them", semaphores, limitOfPermits},
		{"an owner can hold a lock 1,024 times", 0, limitOfReentry},
		{"a session can have 1,024 commands in flight", 0, limitOfWindow},
	}
}

// withinLimit expects the acquire that edit builds to be accepted or rejected. A rejection changes
// nothing.
func withinLimit[T any](t *testing.T, b backend.Backend, limit api.LimitID, edit func(*api.Command, T), good, bad []T) {
	t.Helper()
	s := openSession(t, b, api.Hour)
	n := name("limit")
	for _, value := range bad {
		c := s.acquire(n, 0, 0)
		edit(&c, value)
		if r := s.want(s.do(c), api.StatusInvalid); r.Limit != limit {
			t.Errorf("%v: refused because of %v, not %v", value, r.Limit, limit)
		}
	}
	if v := s.inspect(n); v.Kind != 0 {
		t.Errorf("a refused acquire has changed the lock: %+v", v)
	}
	for _, value := range good {
		c := s.acquire(n, 0, 0)
		edit(&c, value)
		s.want(s.do(s.release(s.want(s.do(c), api.StatusOK).Grant)), api.StatusOK)
	}
}

func limitOfNames(t *testing.T, b backend.Backend) {
	prefix := name("limit")
	withinLimit(t, b, api.LimitName, func(c *api.Command, n string) { c.Specs[0].Name = n },
		[]string{prefix + strings.Repeat("x", api.NameSizeMax-len(prefix))},
		[]string{"", strings.Repeat("x", api.NameSizeMax+1), "a\x00b", "\xff"})
}

func limitOfOwners(t *testing.T, b backend.Backend) {
	withinLimit(t, b, api.LimitOwner, func(c *api.Command, owner string) { c.Owner = owner },
		[]string{"", strings.Repeat("x", api.OwnerSizeMax)},
		[]string{strings.Repeat("x", api.OwnerSizeMax+1), "a\x00b", "\xff"})
}

func limitOfWait(t *testing.T, b backend.Backend) {
	withinLimit(t, b, api.LimitWait, func(c *api.Command, d api.Duration) { c.Wait = d },
		[]api.Duration{0, 1, api.WaitMax, api.Forever}, []api.Duration{api.WaitMax + 1, api.Forever - 1})
}

func limitOfMaxHold(t *testing.T, b backend.Backend) {
	withinLimit(t, b, api.LimitMaxHold, func(c *api.Command, d api.Duration) { c.MaxHold = d },
		[]api.Duration{0, api.MaxHoldMax}, []api.Duration{api.MaxHoldMax + 1, -1})
}

func limitOfPermits(t *testing.T, b backend.Backend) {
	type part struct{ of, all api.Permits }
	withinLimit(t, b, api.LimitPermits, func(c *api.Command, p part) {
		c.Specs = []api.LockSpec{{
			Name: c.Specs[0].Name, Kind: api.KindSemaphore, Mode: api.Counted, Permits: p.of, Limit: p.all,
		}}
	}, []part{{1, 1}, {1<<32 - 1, 1<<32 - 1}, {1, 1<<32 - 1}}, []part{{0, 1}, {2, 1}, {0, 0}, {1, 0}})
}

// opens expects a session with this label and TTL to be opened, or rejected because of a limit.
func opens(t *testing.T, b backend.Backend, label string, ttl api.Duration, refusal api.LimitID) {
	t.Helper()
	c := api.Command{Op: api.OpOpen, Nonce: nonce(), Secret: api.Secret{1}, TTL: ttl, Label: label}
	r, err := retrying{b}.Do(testContext(t), c)
	if err != nil || r.Limit != refusal || (r.Status == api.StatusOK) != (refusal == 0) {
		t.Errorf("label %q, TTL %d: %+v, %v", label, ttl, r, err)
	}
}

func limitOfLabels(t *testing.T, b backend.Backend) {
	for _, label := range []string{"", strings.Repeat("x", api.LabelSizeMax)} {
		opens(t, b, label, api.Hour, 0)
	}
	for _, label := range []string{strings.Repeat("x", api.LabelSizeMax+1), "a\x00b", "\xff"} {
		opens(t, b, label, api.Hour, api.LimitLabel)
	}
}

func limitOfTTL(t *testing.T, b backend.Backend) {
	for _, ttl := range []api.Duration{api.TTLMin, api.TTLMax} {
		opens(t, b, "", ttl, 0)
	}
	for _, ttl := range []api.Duration{0, -1, api.TTLMin - 1, api.TTLMax + 1} {
		opens(t, b, "", ttl, api.LimitTTL)
	}
}

// concurrently sends all commands in parallel and returns how many got StatusOK.
func (s *session) concurrently(commands []api.Command) int {
	var done atomic.Int32
	var wg sync.WaitGroup
	for _, c := range commands {
		wg.Go(func() {
			if r, err := s.b.Do(s.ctx, c); err != nil {
				s.t.Errorf("do: %v", err)
			} else if r.Status == api.StatusOK {
				done.Add(1)
			}
		})
	}
	wg.Wait()
	return int(done.Load())
}

func limitOfReentry(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	n := name("reentry")
	var commands []api.Command
	for range api.ReentryMax {
		commands = append(commands, s.acquire(n, 0, 0))
		commands[len(commands)-1].Mark = 1
	}
	if done := s.concurrently(commands); done != api.ReentryMax {
		t.Fatalf("%d of %d acquires were granted", done, api.ReentryMax)
	}
	if r := s.want(s.do(s.acquire(n, 0, 0)), api.StatusLimit); r.Limit != api.LimitReentry {
		t.Errorf("got %+v; want LimitReentry", r)
	}
	if v := s.inspect(n); v.Holders[0].Count != api.ReentryMax {
		t.Errorf("got %+v; want %d grants", v, api.ReentryMax)
	}
}

// limitOfWindow fills the window and reuses a slot. The slot's earlier command then has no effect,
// and the other commands keep their results.
func limitOfWindow(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	var commands []api.Command
	for range api.WindowSize {
		commands = append(commands, s.acquire(name("window"), 0, 0))
		commands[len(commands)-1].Mark = 1
	}
	for range 2 { // the second round is all duplicates
		if done := s.concurrently(commands); done != api.WindowSize {
			t.Fatalf("%d of %d acquires were granted", done, api.WindowSize)
		}
	}
	beyond := s.acquire(name("window"), 0, 0)
	beyond.Mark = 1
	s.want(s.do(beyond), api.StatusOK)
	s.want(s.do(commands[0]), api.StatusOldSeq)
	s.want(s.do(commands[1]), api.StatusOK)
}
