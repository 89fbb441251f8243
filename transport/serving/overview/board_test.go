package overview

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/contain"
)

// bubble runs a test with a board, in virtual time.
func bubble(t *testing.T, run func(*testing.T, *machine, *Board)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		b := New(m.node(), contain.New(nil))
		defer b.Close()
		run(t, m, b)
	})
}

func watch(t *testing.T, b *Board, who *access.Caller, chosen string) *Viewer {
	t.Helper()
	v, err := b.Watch(who, chosen)
	require.NoError(t, err)
	return v
}

func next(t *testing.T, v *Viewer) *Page {
	t.Helper()
	p, err := v.Next(t.Context())
	require.NoError(t, err)
	return p
}

// lockOf returns a lock from the page, or the zero value.
func lockOf(p *Page, name string) Lock {
	for _, l := range p.Locks {
		if l.Name == name {
			return l
		}
	}
	return Lock{}
}

func names(p *Page) (all []string) {
	for _, l := range p.Locks {
		all = append(all, l.Name)
	}
	return all
}

// A page shows the state from before the first viewer, and each change about a second later.
func TestPageFollowsChanges(t *testing.T) {
	who := unrestricted(t)
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		one, two := m.open("one"), m.open("two")
		grant := m.acquire(one, "a")
		m.acquire(two, "a")
		m.acquire(two, "b")
		time.Sleep(3 * time.Second)
		v := watch(t, b, who, "a")
		defer v.Close()
		p := next(t, v)
		a := lockOf(p, "a")
		if a.Holders[0].Label != "one" || a.Holders[0].Token != grant.Token || a.WaiterCount != 1 ||
			a.Waiters[0].Label != "two" || len(p.Chosen.Recent) != 2 {
			t.Errorf("at first: %+v, %+v", a, p.Chosen)
		}
		if diff := cmp.Diff([]Session{{"two", two, "two", 1, 1, []string{"b"}, []string{"a"}},
			{"one", one, "one", 1, 0, []string{"a"}, []string{}}}, p.Sessions); diff != "" {
			t.Errorf("want no difference, got:\n%s", diff)
		}
		if p.Totals != (Totals{Sessions: 2, Locks: 2, Held: 2, Waiting: 1}) || p.Cluster.Leader != "b" || len(p.Nodes) != 3 {
			t.Errorf("got %+v %+v %+v; want two sessions and locks, one waiter, and three nodes led by b",
				p.Totals, p.Cluster, p.Nodes)
		}
		m.release(one, grant.Grant)
		start := time.Now()
		p = next(t, v)
		a = lockOf(p, "a")
		if took := time.Since(start); a.Holders[0].Label != "two" || a.WaiterCount != 0 || took > interval+pollInterval {
			t.Errorf("after %v: %+v", took, a)
		}
		var happened []string
		for _, e := range p.Chosen.Recent {
			happened = append(happened, e.Label+" "+e.Kind+" "+e.Reason)
		}
		if diff := cmp.Diff([]string{"two granted ", "one ended ok", "two queued ", "one granted "}, happened); diff != "" {
			t.Errorf("want no difference, got:\n%s", diff)
		}
		if n := p.Nodes[1]; !n.Known || *n.Behind != 4 || p.Nodes[2].Known || p.Nodes[0].DiskFree != 3<<30 {
			t.Errorf("got %+v; want the second node 4 behind, the third unknown, and 3 GiB free", p.Nodes)
		}
	})
}

// A lock's rate is correct from the first second, and the busiest lock is listed first.
func TestRates(t *testing.T) {
	who := unrestricted(t)
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		one := m.open("one")
		m.acquire(one, "a")
		v := watch(t, b, who, "")
		defer v.Close()
		next(t, v)
		for range 5 {
			for range 40 {
				m.release(one, m.acquire(one, "busy").Grant)
				time.Sleep(interval / 40)
			}
			p := next(t, v)
			if busy := lockOf(p, "busy"); busy.Grants < 36 || busy.Grants > 44 || busy.Kind != "" ||
				p.Totals.Grants != busy.Grants {
				t.Errorf("got %+v %+v; want about 40 grants per second, which is the total", busy, p.Totals)
			}
		}
		time.Sleep(2 * time.Minute)
		if p := next(t, v); !slices.Equal(names(p), []string{"a"}) || p.Totals.Grants != 0 {
			t.Errorf("two minutes later: %+v", p.Locks)
		}
	})
}

// A restricted viewer gets full-length lists of the locks that it can read, and nothing about the
// others.
func TestPageHasOnlyWhatMayBeRead(t *testing.T) {
	all, some := unrestricted(t), only(t, "app/")
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		secret, app := m.open("secret"), m.open("app")
		for i := range 2 * rowsMax {
			m.acquire(secret, fmt.Sprintf("secret/%d", i))
			m.acquire(app, fmt.Sprintf("secret/%d", i))
		}
		m.acquire(app, "app/1")
		time.Sleep(time.Second)
		full, part, chosen := watch(t, b, all, ""), watch(t, b, some, "app/1"), watch(t, b, some, "secret/1")
		defer full.Close()
		defer part.Close()
		defer chosen.Close()
		next(t, full)
		if p := next(t, full); !p.May.All || !p.May.Transfer || len(p.Locks) < rowsMax {
			t.Errorf("%+v, %d locks", p.May, len(p.Locks))
		}
		p := next(t, part)
		if !slices.Equal(names(p), []string{"app/1"}) || p.Chosen == nil || p.Chosen.MayRelease || p.May.All ||
			p.May.Transfer {
			t.Errorf("got %+v %+v; want only app/1, and no actions", p, p.Chosen)
		}
		if diff := cmp.Diff([]Session{{"app", app, "app", 1, 0, []string{"app/1"}, []string{}}}, p.Sessions); diff != "" {
			t.Errorf("want no difference, got:\n%s", diff)
		}
		if p := next(t, chosen); p.Chosen != nil {
			t.Errorf("a chosen lock that the viewer cannot read: %+v", p.Chosen)
		}
	})
}

// A viewer that joins others with different rights gets its own lists from the first page on.
func TestFirstPageWithOtherViewers(t *testing.T) {
	all, some, others := unrestricted(t), only(t, "app/"), only(t, "secret/")
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		one := m.open("one")
		m.acquire(one, "app/1")
		m.acquire(one, "secret/1")
		for _, next := range []struct {
			who  *access.Caller
			want []string
		}{{some, []string{"app/1"}}, {others, []string{"secret/1"}}, {all, []string{"app/1", "secret/1"}}} {
			v := watch(t, b, next.who, "")
			p, err := v.Next(t.Context())
			v.Close()
			if err != nil || !slices.Equal(names(p), next.want) {
				t.Errorf("%v, not %v, %v", names(p), next.want, err)
			}
		}
	})
}

// Sessions that both hold and wait are linked, even from the back of a queue that is not among the
// longest.
func TestPageHasChains(t *testing.T) {
	who := unrestricted(t)
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		one, two, crowd := m.open("one"), m.open("two"), m.open("crowd")
		m.acquire(one, "z")
		m.acquire(two, "y")
		m.acquire(two, "z")
		for i := range rowsMax + 5 {
			name := fmt.Sprintf("crowded/%d", i)
			m.acquire(crowd, name)
			for range 3 {
				m.acquire(crowd, name)
			}
		}
		for range 5 {
			m.acquire(crowd, "y")
		}
		time.Sleep(time.Second)
		v := watch(t, b, who, "")
		defer v.Close()
		p := next(t, v)
		if z := lockOf(p, "z"); z.WaiterCount != 1 || z.Holders[0].Label != "one" {
			t.Errorf("got %v; want z with its holder and one waiter", names(p))
		}
	})
}

// A viewer that returns quickly finds the counts intact. Soon after the last viewer leaves, the
// board stops reading. The next viewer restarts it.
func TestEndsWithTheLastViewer(t *testing.T) {
	who := unrestricted(t)
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		if m.following() != 0 {
			t.Error("it works without a viewer")
		}
		for range 2 {
			one, two := watch(t, b, who, ""), watch(t, b, who, "")
			next(t, one)
			next(t, two)
			one.Close()
			next(t, two)
			if m.following() != 1 {
				t.Errorf("%d followers for one viewer", m.following())
			}
			two.Close()
			time.Sleep(lingerTime / 2)
			one = watch(t, b, who, "")
			if p := next(t, one); p.Seconds == 0 {
				t.Error("the board restarted")
			}
			one.Close()
			time.Sleep(lingerTime + time.Second)
			synctest.Wait()
			looked := m.looked()
			time.Sleep(time.Minute)
			if m.following() != 0 || m.looked() != looked {
				t.Errorf("it still works: %d followers, %d looks", m.following(), m.looked()-looked)
			}
		}
		v := watch(t, b, who, "")
		defer v.Close()
		time.AfterFunc(time.Millisecond, b.Close)
		next(t, v)
		if _, err := v.Next(t.Context()); !errors.Is(err, lockapi.ErrClosed) {
			t.Errorf("after Close: %v", err)
		}
		if _, err := b.Watch(who, ""); !errors.Is(err, lockapi.ErrClosed) {
			t.Errorf("a viewer after Close: %v", err)
		}
	})
}

// A session is listed only once it keeps a lock for a while.
func TestSessionsThatLast(t *testing.T) {
	who := unrestricted(t)
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		one := m.open("one")
		v := watch(t, b, who, "")
		defer v.Close()
		next(t, v)
		for range 5 { // it holds a lock whenever it is read
			time.Sleep(interval / 2)
			grant := m.acquire(one, "a").Grant
			if p := next(t, v); len(p.Sessions) > 0 {
				t.Errorf("got %+v; want no session yet", p.Sessions)
			}
			m.release(one, grant)
		}
		m.acquire(one, "b")
		time.Sleep(2 * interval)
		if p := next(t, v); len(p.Sessions) != 1 || p.Sessions[0].HoldCount != 1 {
			t.Errorf("got %+v; want one session with one lock", p.Sessions)
		}
	})
}

// The cost per second does not depend on the number of locks.
func TestReadsLittle(t *testing.T) {
	who := unrestricted(t)
	var looks [2]int
	for i, locks := range []int{200, 20_000} {
		bubble(t, func(t *testing.T, m *machine, b *Board) {
			one := m.open("one")
			for n := range locks {
				m.acquire(one, fmt.Sprint(n))
			}
			v := watch(t, b, who, "")
			defer v.Close()
			next(t, v)
			before := m.looked()
			for range 10 {
				next(t, v)
			}
			looks[i] = m.looked() - before
		})
	}
	if max(looks[0], looks[1]) > 11 { // one per page, which therefore shows one moment
		t.Errorf("looks in ten seconds with 200 and with 20,000 locks: %v", looks)
	}
}

// After missed changes, counting resumes and the page is still correct.
func TestMissedChanges(t *testing.T) {
	who := unrestricted(t)
	bubble(t, func(t *testing.T, m *machine, b *Board) {
		one := m.open("one")
		v := watch(t, b, who, "")
		defer v.Close()
		next(t, v)
		m.lose()
		time.Sleep(interval)
		m.acquire(one, "a")
		next(t, v)
		if p := next(t, v); lockOf(p, "a").HolderCount != 1 || m.following() != 1 {
			t.Errorf("got %+v; want one holder of a, and one follower", p.Locks)
		}
	})
}

// Next returns when the viewer's context ends.
func TestNextEnds(t *testing.T) {
	who := unrestricted(t)
	bubble(t, func(t *testing.T, _ *machine, b *Board) {
		v := watch(t, b, who, "")
		defer v.Close()
		next(t, v)
		ctx, cancel := context.WithTimeout(t.Context(), interval/4)
		defer cancel()
		if _, err := v.Next(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v; want context.DeadlineExceeded", err)
		}
	})
}

// A tally keeps the busiest names and the longest queues, however many others come and go.
func TestTallyIsBounded(t *testing.T) {
	c := newTally()
	for i := range 6 * countedMax {
		c.add(&api.Change{Index: 1, Kind: api.ChangeGranted, Name: fmt.Sprint(i), Session: api.SessionID(i + 10)})
		if i%100 == 0 {
			c.add(&api.Change{Index: 1, Kind: api.ChangeGranted, Name: "busy", Session: 1})
		}
		if i < 5 {
			c.add(&api.Change{Index: 1, Kind: api.ChangeQueued, Name: "queue", Session: 2})
		}
		if len(c.names) > countedMax || len(c.sessions) > countedMax {
			t.Fatalf("%d names, %d sessions", len(c.names), len(c.sessions))
		}
	}
	if c.names["busy"].grants < 5*countedMax/100 || c.names["queue"].waits != 5 || c.sessions[2].waits != 5 {
		t.Errorf("got %+v %+v; want the busiest name and the longest queue to be kept", c.names["busy"], c.names["queue"])
	}
}

// A manual hold shows its holder and reason, not the raw key value.
func TestPageHasNotes(t *testing.T) {
	note := admin.Note{Operation: admin.NoteByHand, Who: "anna", Info: "release freeze", Before: time.Minute}
	row := lockRow{
		at: api.Instant(2 * time.Minute), LockView: api.LockView{
			Name: "x", Kind: api.KindLock, Holds: 1, Holders: []api.HolderView{{Owner: note.String(), Held: api.Second}},
		},
	}
	if h := row.document(1).Holders[0]; h.Client != "anna" || h.Owner != "release freeze" || h.Since != 59_000 {
		t.Errorf("got %+v; want anna, her reason and the hold's age", h)
	}
	var p past
	p.add(&api.Change{Kind: api.ChangeGranted, Name: "x", Owner: note.String()})
	if p.events[0].Client != "anna" {
		t.Errorf("got %+v; want an event of anna's", p.events)
	}
}
