package backendtest

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/lockd-io/lockd/fsm"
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
func withinLimit[T any](t *testing.T, b backend.Backend, limit fsm.LimitID, edit func(*fsm.Command, T), good, bad []T) {
	t.Helper()
	s := openSession(t, b, fsm.Hour)
	n := name("limit")
	for _, value := range bad {
		c := s.acquire(n, 0, 0)
		edit(&c, value)
		if r := s.want(s.do(c), fsm.StatusInvalid); r.Limit != limit {
			t.Errorf("%v: refused because of %v, not %v", value, r.Limit, limit)
		}
	}
	if v := s.inspect(n); v.Kind != 0 {
		t.Errorf("a refused acquire has changed the lock: %+v", v)
	}
	for _, value := range good {
		c := s.acquire(n, 0, 0)
		edit(&c, value)
		s.want(s.do(s.release(s.want(s.do(c), fsm.StatusOK).Grant)), fsm.StatusOK)
	}
}

func limitOfNames(t *testing.T, b backend.Backend) {
	prefix := name("limit")
	withinLimit(t, b, fsm.LimitName, func(c *fsm.Command, n string) { c.Specs[0].Name = n },
		[]string{prefix + strings.Repeat("x", fsm.NameSizeMax-len(prefix))},
		[]string{"", strings.Repeat("x", fsm.NameSizeMax+1), "a\x00b", "\xff"})
}

func limitOfOwners(t *testing.T, b backend.Backend) {
	withinLimit(t, b, fsm.LimitOwner, func(c *fsm.Command, owner string) { c.Owner = owner },
		[]string{"", strings.Repeat("x", fsm.OwnerSizeMax)},
		[]string{strings.Repeat("x", fsm.OwnerSizeMax+1), "a\x00b", "\xff"})
}

func limitOfWait(t *testing.T, b backend.Backend) {
	withinLimit(t, b, fsm.LimitWait, func(c *fsm.Command, d fsm.Duration) { c.Wait = d },
		[]fsm.Duration{0, 1, fsm.WaitMax, fsm.Forever}, []fsm.Duration{fsm.WaitMax + 1, fsm.Forever - 1})
}

func limitOfMaxHold(t *testing.T, b backend.Backend) {
	withinLimit(t, b, fsm.LimitMaxHold, func(c *fsm.Command, d fsm.Duration) { c.MaxHold = d },
		[]fsm.Duration{0, fsm.MaxHoldMax}, []fsm.Duration{fsm.MaxHoldMax + 1, -1})
}

func limitOfPermits(t *testing.T, b backend.Backend) {
	type part struct{ of, all fsm.Permits }
	withinLimit(t, b, fsm.LimitPermits, func(c *fsm.Command, p part) {
		c.Specs = []fsm.LockSpec{{
			Name: c.Specs[0].Name, Kind: fsm.KindSemaphore, Mode: fsm.Counted, Permits: p.of, Limit: p.all,
		}}
	}, []part{{1, 1}, {1<<32 - 1, 1<<32 - 1}, {1, 1<<32 - 1}}, []part{{0, 1}, {2, 1}, {0, 0}, {1, 0}})
}

// opens expects a session with this label and TTL to be opened, or rejected because of a limit.
func opens(t *testing.T, b backend.Backend, label string, ttl fsm.Duration, refusal fsm.LimitID) {
	t.Helper()
	c := fsm.Command{Op: fsm.OpOpen, Nonce: nonce(), Secret: fsm.Secret{1}, TTL: ttl, Label: label}
	r, err := retrying{b}.Do(testContext(t), c)
	if err != nil || r.Limit != refusal || (r.Status == fsm.StatusOK) != (refusal == 0) {
		t.Errorf("label %q, TTL %d: %+v, %v", label, ttl, r, err)
	}
}

func limitOfLabels(t *testing.T, b backend.Backend) {
	for _, label := range []string{"", strings.Repeat("x", fsm.LabelSizeMax)} {
		opens(t, b, label, fsm.Hour, 0)
	}
	for _, label := range []string{strings.Repeat("x", fsm.LabelSizeMax+1), "a\x00b", "\xff"} {
		opens(t, b, label, fsm.Hour, fsm.LimitLabel)
	}
}

func limitOfTTL(t *testing.T, b backend.Backend) {
	for _, ttl := range []fsm.Duration{fsm.TTLMin, fsm.TTLMax} {
		opens(t, b, "", ttl, 0)
	}
	for _, ttl := range []fsm.Duration{0, -1, fsm.TTLMin - 1, fsm.TTLMax + 1} {
		opens(t, b, "", ttl, fsm.LimitTTL)
	}
}

// concurrently sends all commands in parallel and returns how many got StatusOK.
func (s *session) concurrently(commands []fsm.Command) int {
	var done atomic.Int32
	var wg sync.WaitGroup
	for _, c := range commands {
		wg.Go(func() {
			if r, err := s.b.Do(s.ctx, c); err != nil {
				s.t.Errorf("do: %v", err)
			} else if r.Status == fsm.StatusOK {
				done.Add(1)
			}
		})
	}
	wg.Wait()
	return int(done.Load())
}

func limitOfReentry(t *testing.T, b backend.Backend) {
	s := openSession(t, b, fsm.Hour)
	n := name("reentry")
	var commands []fsm.Command
	for range fsm.ReentryMax {
		commands = append(commands, s.acquire(n, 0, 0))
		commands[len(commands)-1].Mark = 1
	}
	if done := s.concurrently(commands); done != fsm.ReentryMax {
		t.Fatalf("%d of %d acquires were granted", done, fsm.ReentryMax)
	}
	if r := s.want(s.do(s.acquire(n, 0, 0)), fsm.StatusLimit); r.Limit != fsm.LimitReentry {
		t.Errorf("%+v", r)
	}
	if v := s.inspect(n); v.Holders[0].Count != fsm.ReentryMax {
		t.Errorf("%+v", v)
	}
}

// limitOfWindow fills the window and reuses a slot. The slot's earlier command then has no effect,
// and the other commands keep their results.
func limitOfWindow(t *testing.T, b backend.Backend) {
	s := openSession(t, b, fsm.Hour)
	var commands []fsm.Command
	for range fsm.WindowSize {
		commands = append(commands, s.acquire(name("window"), 0, 0))
		commands[len(commands)-1].Mark = 1
	}
	for range 2 { // the second round is all duplicates
		if done := s.concurrently(commands); done != fsm.WindowSize {
			t.Fatalf("%d of %d acquires were granted", done, fsm.WindowSize)
		}
	}
	beyond := s.acquire(name("window"), 0, 0)
	beyond.Mark = 1
	s.want(s.do(beyond), fsm.StatusOK)
	s.want(s.do(commands[0]), fsm.StatusOldSeq)
	s.want(s.do(commands[1]), fsm.StatusOK)
}
