package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// locks prints the holders and waiters of all names, like locksOf does for a View.
func (m *model) locks() string {
	used := map[string]bool{}
	for _, g := range m.grants {
		for _, p := range g.names {
			used[p.Name] = true
		}
	}
	for _, w := range m.waiters {
		for _, want := range w.wants {
			used[want.Name] = true
		}
	}
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(used)) {
		m.printName(&b, name)
	}
	m.printValues(&b)
	return b.String()
}

func (m *model) printName(b *strings.Builder, name string) {
	declared, waiters := m.declaration(name), m.queue(name)
	var holds []string
	grants := m.holders(name)
	slices.SortStableFunc(grants, func(a, b *modelGrant) int {
		return cmp.Or(cmp.Compare(a.session, b.session), cmp.Compare(a.kind(), b.kind()), cmp.Compare(a.owner, b.owner))
	})
	for i := 0; i < len(grants); {
		g, count := grants[i], 1
		if g.named(name).Kind != api.KindSemaphore {
			count = len(m.hold(name, g.session, g.owner))
		}
		n := g.named(name)
		holds = append(holds, fmt.Sprintf(" s%d/%s %d:%d %d x%d",
			g.session, strings.TrimPrefix(g.owner, ofValue("")),
			n.Mode, n.Permits, n.token, count))
		i += count
	}
	limit := api.Permits(0) // without a hold, it is left from an earlier one
	for i, g := range grants {
		if of := g.named(name).Limit; i == 0 || of < limit {
			limit = of
		}
	}
	fmt.Fprintf(b, "%s %d of %d, %d+%d:%s", name, declared.Kind, limit, len(holds), len(waiters), strings.Join(holds, ""))
	for _, w := range waiters {
		want := w.want(name)
		fmt.Fprintf(b, " < s%d/%s %d:%d", w.session, w.owner, want.Mode, want.Permits)
	}
	b.WriteByte('\n')
}

func locksOf(v *View) string {
	var b strings.Builder
	page, _ := v.Locks("", "", 1<<30)
	for _, l := range page {
		if l.Holds == 0 || l.Holders[0].Mode != api.Counted {
			l.Limit = 0
		}
		fmt.Fprintf(&b, "%s %d of %d, %d+%d:", l.Name, l.Kind, l.Limit, l.Holds, l.Waits)
		for _, h := range l.Holders {
			fmt.Fprintf(&b, " s%d/%s %d:%d %d x%d", h.Session, h.Owner, h.Mode, h.Permits, h.Token, h.Count)
		}
		for _, w := range l.Waiters {
			fmt.Fprintf(&b, " < s%d/%s %d:%d", w.Session, w.Owner, w.Mode, w.Permits)
		}
		b.WriteByte('\n')
	}
	printValuesOf(&b, v)
	return b.String()
}

// session prints what a session holds and waits for, like sessionOf does for a State.
func (m *model) session(ss *modelSession) string {
	var b strings.Builder
	fmt.Fprintf(&b, "fenced %t, seen %d, ends %d\n", ss.fenced, ss.seen, ss.deadline)
	for _, g := range m.grants {
		if g.session == ss.id {
			names := g.byName()
			for i := range names {
				names[i].least, names[i].left = 0, 0 // which are not shown
			}
			fmt.Fprintf(&b, "g%d #%d/%s %d: %v\n", g.id, g.seq, g.owner, g.until, names)
		}
	}
	own := slices.SortedFunc(slices.Values(m.waiters), func(a, b *modelWaiter) int { return cmp.Compare(a.seq, b.seq) })
	for _, w := range own {
		if w.session == ss.id && w.sender == ss.id {
			fmt.Fprintf(&b, "#%d/%s %d %d: %v\n", w.seq, w.owner, w.maxHold, w.deadline, w.wants)
		}
	}
	return b.String()
}

// sessionOf prints what a session holds and waits for.
func sessionOf(s *State, id api.SessionID) string {
	ss := s.session(id)
	if ss == nil {
		return "gone"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "fenced %t, seen %d, ends %d\n", ss.fenced, ss.seen, ss.deadline)
	for _, g := range s.grantsOf(id) {
		var names []grantedName
		for _, row := range s.namesOf(id, g.id) {
			spec := api.LockSpec{
				Name: row.name, Kind: s.lock(row.name).kindOf(row.mode), Mode: row.mode,
				Permits: row.permits, Limit: row.limit,
			}
			names = append(names, grantedName{LockSpec: spec, token: row.token})
		}
		fmt.Fprintf(&b, "g%d #%d/%s %d: %v\n", g.id, g.seq, g.owner, g.until, names)
	}
	for w := range from(s.parked, &waiter{request: request{sender: id}}) {
		if w.sender == id && w.session == id {
			fmt.Fprintf(&b, "#%d/%s %d %d: %v\n", w.seq, w.owner, w.maxHold, w.deadline, w.specs)
		}
	}
	return b.String()
}
