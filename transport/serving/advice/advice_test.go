package advice

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/feed"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/test/kit/leaktest"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/history"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// A machine is a node with a real state machine, to which the test applies entries.
type machine struct {
	t       *testing.T
	changes feed.Feed
	history history.Recorder

	mu    sync.Mutex // guards the fields below
	state *fsm.State
	seqs  map[api.SessionID]api.Seq
}

// inBubble runs a test with a machine and its advisor, in virtual time.
func inBubble(t *testing.T, run func(m *machine, a *Advisor)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		m := &machine{t: t, state: fsm.New(), seqs: make(map[api.SessionID]api.Seq)}
		m.state.Watch(true)
		a := New(Node{Follow: m.changes.Follow, Look: m.look, History: &m.history})
		defer a.Close()
		synctest.Wait()
		run(m, a)
	})
}

func now() api.Instant {
	return api.Instant(time.Since(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)))
}

func (m *machine) look(f func(fsm.BriefView)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	f(m.state.PeekAt(now()))
	return nil
}

func (m *machine) apply(c api.Command) api.Result {
	m.t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	if c.Session != 0 && c.Op != api.OpRenew {
		m.seqs[c.Session]++
		c.Seq = m.seqs[c.Session]
		c.Mark = c.Seq
	}
	out := m.state.Apply(m.state.Applied()+1, 1, &fsm.Entry{Term: 1, Now: now(), Commands: []api.Command{c}})
	m.changes.Add(m.state.Applied(), m.state.Changes())
	m.history.Add(m.state, now(), out)
	for i := range out {
		if out[i].Kind == api.OutcomeResponse {
			if s := out[i].Result.Status; s != api.StatusOK && s != api.StatusQueued && !c.Detect {
				m.t.Fatalf("%v: got %v; want it granted or queued", c.Op, s)
			}
			return out[i].Result
		}
	}
	m.t.Fatal("no answer")
	return api.Result{}
}

func (m *machine) open(label string, ttl api.Duration) api.SessionID {
	m.t.Helper()
	return m.apply(api.Command{Op: api.OpOpen, Nonce: backend.NewNonce(), TTL: ttl, Label: label}).Session
}

// acquire acquires names for an owner. The prefix "r:" requests shared mode.
func (m *machine) acquire(id api.SessionID, owner string, names ...string) api.GrantID {
	m.t.Helper()
	return m.acquireWithin(id, owner, api.GrantRef{}, names...)
}

func (m *machine) acquireWithin(id api.SessionID, owner string, outer api.GrantRef, names ...string) api.GrantID {
	m.t.Helper()
	c := api.Command{Op: api.OpAcquire, Session: id, Owner: owner, Wait: api.Hour}
	for _, name := range names {
		if shared, reads := strings.CutPrefix(name, "r:"); reads {
			c.Specs = append(c.Specs, backend.Shared(shared))
		} else {
			c.Specs = append(c.Specs, backend.Exclusive(name))
		}
	}
	if outer.Grant != 0 {
		outer.Proof = api.Secret{}.Proof()
		c.Within = []api.GrantRef{outer}
	}
	return m.apply(c).Grant
}

func (m *machine) release(id api.SessionID, grants ...api.GrantID) {
	m.t.Helper()
	for _, g := range slices.Backward(grants) {
		m.apply(api.Command{Op: api.OpRelease, Session: id, Grant: g})
	}
}

// inTurn makes an owner acquire each set of names in turn, and then release them all.
func (m *machine) inTurn(id api.SessionID, owner string, sets ...string) {
	m.t.Helper()
	var grants []api.GrantID
	for _, names := range sets {
		grants = append(grants, m.acquire(id, owner, strings.Fields(names)...))
	}
	m.release(id, grants...)
}

// found returns the locks of each cycle that the caller can see.
func found(a *Advisor, who *access.Caller) (all []string) {
	time.Sleep(2 * pollInterval)
	synctest.Wait()
	for _, c := range a.Advice(who).Orders {
		all = append(all, strings.Join(c.Locks, " "))
	}
	return all
}

func unrestricted(t *testing.T) *access.Caller {
	g, err := access.Open(access.Options{})
	require.NoError(t, err)
	return g.Caller("test", nil, nil)
}

// Conflicting orders are found even if no client ever waited. Orders that cannot deadlock are not
// reported.
func TestOrders(t *testing.T) {
	who := unrestricted(t)
	for _, c := range []struct {
		what string
		one  []string // what two owners take, set by set
		two  []string
		want []string
	}{
		{"both orders", []string{"a", "b"}, []string{"b", "a"}, []string{"a b"}},
		{"the same order", []string{"a", "b"}, []string{"a", "b"}, nil},
		{"at once", []string{"a b"}, []string{"b", "a"}, nil},
		{"readers on one side", []string{"r:a", "b"}, []string{"b", "a"}, []string{"a b"}},
		{"readers among each other", []string{"r:a", "b"}, []string{"b", "r:a"}, nil},
		{"only readers", []string{"r:a", "r:b"}, []string{"r:b", "r:a"}, nil},
		{"with a lock that both have before", []string{"x", "a", "b"}, []string{"x", "b", "a"}, nil},
		{"with a lock that both read before", []string{"r:x", "a", "b"}, []string{"r:x", "b", "a"}, []string{"a b"}},
		{"what is held is taken again", []string{"a", "b", "a"}, []string{"a", "b"}, nil},
		{"one of several", []string{"a", "b c"}, []string{"c", "a"}, []string{"a c"}},
	} {
		t.Run(c.what, func(t *testing.T) {
			inBubble(t, func(m *machine, a *Advisor) {
				m.inTurn(m.open("one", api.Hour), "o", c.one...)
				m.inTurn(m.open("two", api.Hour), "o", c.two...)
				if got := found(a, who); !slices.Equal(got, c.want) {
					t.Errorf("%q, not %q", got, c.want)
				}
			})
		})
	}
}

// With generated owners, the outer grant links nested acquires, even across sessions.
func TestOrdersWithinGrants(t *testing.T) {
	who := unrestricted(t)
	inBubble(t, func(m *machine, a *Advisor) {
		one, two, child := m.open("one", api.Hour), m.open("two", api.Hour), m.open("child", api.Hour)
		m.inTurn(one, "~1", "a") // alone
		g := m.acquire(one, "~2", "a")
		inner := m.acquireWithin(one, "~3", api.GrantRef{Session: one, Grant: g}, "b")
		last := m.acquireWithin(child, "~4", api.GrantRef{Session: one, Grant: inner}, "c")
		m.release(child, last)
		m.release(one, g, inner)
		m.inTurn(two, "~5", "c", "a") // two unrelated handles
		if got := found(a, who); got != nil {
			t.Errorf("too early: %q", got)
		}
		g = m.acquire(two, "~6", "c")
		m.acquireWithin(two, "~7", api.GrantRef{Session: two, Grant: g}, "a")
		if got := found(a, who); !slices.Equal(got, []string{"a c"}) {
			t.Errorf("got %q; want only the cycle of a and c", got)
		}
	})
}

// An upgrade keeps the nesting of the original grant, and is not a new request.
func TestOrdersOfAConvertedGrant(t *testing.T) {
	who := unrestricted(t)
	inBubble(t, func(m *machine, a *Advisor) {
		one, two := m.open("one", api.Hour), m.open("two", api.Hour)
		outer := m.acquire(one, "~1", "a")
		reads := m.acquireWithin(one, "~2", api.GrantRef{Session: one, Grant: outer}, "r:b")
		writes := m.apply(api.Command{
			Op: api.OpAcquire, Session: one, Owner: "~2", Converts: reads, Specs: []api.LockSpec{backend.Exclusive("b")},
		}).Grant
		last := m.acquireWithin(one, "~3", api.GrantRef{Session: one, Grant: writes}, "c")
		m.release(one, outer, writes, last)
		m.inTurn(two, "o", "d", "r:e")
		if got := found(a, who); got != nil {
			t.Errorf("got %q; want nil", got)
		}
		m.inTurn(two, "o", "c", "a")
		if got := found(a, who); !slices.Equal(got, []string{"a c"}) {
			t.Errorf("got %q; want only the cycle of a and c", got)
		}
	})
}

// Longer cycles are found, even from a waiting request. A caller must be able to read all their
// locks. Old cycles expire.
func TestLongCycle(t *testing.T) {
	all := unrestricted(t)
	some := accesstest.Open(t, "identities: [{name: me, auth-tokens: ["+access.HashAuthToken("me")+
		"], rules: [{prefix: a, rights: [read]}, {prefix: b, rights: [read]}]}]\n").
		Caller("test", nil, nil).With("me")
	inBubble(t, func(m *machine, a *Advisor) {
		one, two, three := m.open("one", api.Hour), m.open("two", api.Hour), m.open("three", api.Hour)
		m.inTurn(one, "o", "a", "b")
		m.inTurn(two, "o", "b", "c")
		m.inTurn(two, "p", "b", "a")
		m.acquire(one, "o", "a")
		m.acquire(three, "o", "c")
		m.acquire(three, "o", "a")
		if got := found(a, all); !slices.Equal(got, []string{"a b", "a b c"}) {
			t.Errorf("got %q; want the cycles of two and of three locks", got)
		}
		if got := found(a, some); !slices.Equal(got, []string{"a b"}) {
			t.Errorf("without access to c: %q", got)
		}
		text := a.Advice(all).Orders[1].Text
		if want := `one (o) held "a" when it requested "b"; two (o) held "b" when it requested "c"; three (o) held "c" when it requested "a". If`; !strings.HasPrefix(text, want) {
			t.Errorf("%s\nnot %s", text, want)
		}
		time.Sleep(time.Duration(orderAge))
		if got := found(a, all); got != nil {
			t.Errorf("a day later: %q", got)
		}
	})
}

// Long waits are listed with their cause.
func TestWaits(t *testing.T) {
	who := unrestricted(t)
	inBubble(t, func(m *machine, a *Advisor) {
		one, two, three := m.open("one", api.Hour), m.open("two", api.Hour), m.open("three", api.Hour)
		m.acquire(one, "o", "stuck")
		m.acquire(two, "o", "stuck")
		busy := []api.GrantID{m.acquire(one, "0", "busy")}
		for i := 1; i <= 3; i++ {
			m.acquire(one, fmt.Sprint(i), "busy")
			busy = append(busy, busy[0]+api.GrantID(i)) // its future grant ID
		}
		m.acquire(three, "o", "busy")
		time.Sleep(50 * time.Second)
		m.release(one, busy[0])
		if all := a.Advice(who); len(all.Waits) != 0 {
			t.Errorf("too early: %+v", all)
		}
		time.Sleep(30 * time.Second)
		synctest.Wait()
		waits := a.Advice(who).Waits
		if len(waits) != 2 || waits[0].Name != "busy" || waits[0].Granted != 1 || waits[1].Name != "stuck" ||
			waits[1].Holder != "one" || waits[1].Granted != 0 {
			t.Fatalf("got %+v; want a busy lock, and one that its holder keeps", waits)
		}
		if want := `two has waited for "stuck" for 1m20s, and one has held it for 1m20s`; !strings.HasPrefix(
			waits[1].Text, want) {
			t.Errorf("got %s; want a text that starts with %q", waits[1].Text, want)
		}
	})
}

// A session that is repeatedly renewed late is listed. Punctual and dead sessions are not.
func TestRenewals(t *testing.T) {
	who := unrestricted(t)
	inBubble(t, func(m *machine, a *Advisor) {
		late, well := m.open("late", 30*api.Second), m.open("well", 30*api.Second)
		m.open("dead", 60*api.Second)
		for i := range 12 {
			time.Sleep(9 * time.Second)
			m.apply(api.Command{Op: api.OpRenew, Session: well, Seq: api.Seq(i + 1)})
			if i%3 == 2 {
				m.apply(api.Command{Op: api.OpRenew, Session: late, Seq: api.Seq(i + 1)})
			}
		}
		synctest.Wait()
		all := a.Advice(who).Renewals
		if len(all) != 1 || all[0].Label != "late" || all[0].Times < 2 || all[0].LeftMS > 10_000 {
			t.Errorf("got %+v; want only the late session", all)
		}
		time.Sleep(time.Minute) // all have ended
		m.acquire(m.open("new", api.Hour), "o", "x")
		time.Sleep(scanInterval)
		synctest.Wait()
		if all := a.Advice(who).Renewals; len(all) != 0 {
			t.Errorf("got %+v; want no session", all)
		}
	})
}

// Tables are bounded, and keep the most recent entries.
func TestMemory(t *testing.T) {
	r := newRecent[int, int](100)
	for i := range 1000 {
		r.put(i, i)
		if i%50 == 0 {
			r.put(-1, i)
		}
		if len(r.young)+len(r.old) > 200 {
			t.Fatalf("%d rows", len(r.young)+len(r.old))
		}
	}
	for _, k := range []int{-1, 900, 999} {
		if _, known := r.get(k); !known {
			t.Errorf("%d was forgotten", k)
		}
	}
	h, o := newHolds(), newOrders()
	for i := range 4 * holdsMax {
		c := api.Change{
			Kind: api.ChangeGranted, Name: fmt.Sprint(i), Session: 1, Owner: "o", Grant: api.GrantID(i + 1), Mode: api.Exclusive,
			At: api.Instant(i),
		}
		before := h.add(&c)
		if len(before) > heldMax {
			t.Fatalf("%d locks before", len(before))
		}
		o.add(&c, before)
	}
	if n := len(h.grants.young) + len(h.grants.old); n > 2*holdsMax {
		t.Errorf("%d grants", n)
	}
	if n := len(o.from.young) + len(o.from.old); n > 2*ordersMax {
		t.Errorf("%d names", n)
	}
}

// An owner that takes many locks in ever-changing orders cannot exceed the work budget.
func TestWork(t *testing.T) {
	inBubble(t, func(m *machine, a *Advisor) {
		many := m.open("many", api.Hour)
		held := make(map[int]api.GrantID)
		for i := range 1000 {
			name := i * (i + 1) / 2 % 64
			if grant, has := held[name]; has {
				m.release(many, grant)
			}
			held[name] = m.acquire(many, "o", fmt.Sprint("n", name))
		}
		// The first poll runs alongside the loop above, so scheduling divides the work between two.
		before := 0
		for range 2 {
			synctest.Wait()
			a.mu.Lock()
			work := a.orders.work - before
			a.mu.Unlock()
			if most := workPerPoll + heldMax*(searchMax+heldMax*heldMax*cycleLengthMax); work > most {
				t.Errorf("one poll has taken %d comparisons, at most %d are allowed", work, most)
			}
			before += work
			time.Sleep(pollInterval)
		}
		for i := range 3 { // later changes are still noticed
			time.Sleep(2 * pollInterval)
			m.inTurn(m.open(fmt.Sprint("client", i), api.Hour), "p", "a", "b")
			m.inTurn(m.open(fmt.Sprint("other", i), api.Hour), "p", "b", "a")
		}
		time.Sleep(2 * pollInterval)
		if all := found(a, unrestricted(t)); !slices.ContainsFunc(all,
			func(cycle string) bool { return strings.Contains(cycle, "a") }) {
			t.Errorf("got %q; want a cycle with a", all)
		}
	})
}

// Redis clients that write the same value are not treated as one owner.
func TestKeysHaveNoOrder(t *testing.T) {
	a := &Advisor{holds: newHolds(), orders: newOrders(), queues: newQueues()}
	for i, name := range []string{"a", "b", "b", "a"} {
		if i == 2 {
			a.holds = newHolds()
		}
		a.add([]api.Change{{
			Kind: api.ChangeGranted, Name: name, Owner: "v", ByValue: true, Grant: api.GrantID(i + 1), Mode: api.Exclusive,
		}}, workPerPoll)
	}
	if n := len(a.orders.from.young); n > 0 {
		t.Errorf("%d orders", n)
	}
}

// BenchmarkAdd measures tracking an acquire and a release, for generated owners and for an owner
// that holds other locks.
func BenchmarkAdd(b *testing.B) {
	for _, owner := range []string{"~1", "o"} {
		b.Run("owner="+owner, func(b *testing.B) {
			a := &Advisor{holds: newHolds(), orders: newOrders(), queues: newQueues()}
			a.add([]api.Change{{
				Kind: api.ChangeGranted, Name: "outer", Session: 1, Owner: "o", Grant: 1, Mode: api.Exclusive,
			}}, workPerPoll)
			changes := make([]api.Change, 0, 512)
			for i := range 256 {
				c := api.Change{
					Kind: api.ChangeGranted, Name: fmt.Sprint("n", i%20), Session: 1, Owner: owner, Grant: api.GrantID(i + 2),
					Mode: api.Exclusive,
				}
				changes = append(changes, c)
				c.Kind = api.ChangeEnded
				changes = append(changes, c)
			}
			b.ReportAllocs()
			for n := 0; n < b.N; n += 256 {
				a.add(changes, math.MaxInt)
			}
		})
	}
}
