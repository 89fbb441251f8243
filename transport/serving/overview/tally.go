package overview

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// A tally counts changes per lock and per session, in bounded memory. When it overflows, it keeps
// the busiest locks and the longest queues.
type tally struct {
	names    map[string]*nameCount
	sessions map[api.SessionID]*load
	grants   float64 // over all locks; decays
	seconds  float64 // decayed elapsed time, so that rates are correct from the first second
}

// A nameCount is what a lock's changes reveal about it.
type nameCount struct {
	name   string
	grants float64 // decays
	held   int     // grants at the last read, plus changes since
	waits  int     // likewise for waiters
	read   api.Index
	past   *past // nil unless a viewer has chosen the lock, which is then never evicted
}

// A load counts a session's holds and waits.
type load struct {
	id           api.SessionID
	holds, waits int // at the last read, plus changes since
	read         api.Index
}

// shown reports whether the session holds or waits for a lock.
func (s *load) shown() bool { return s.holds+s.waits > 0 }

func newTally() *tally {
	return &tally{names: make(map[string]*nameCount), sessions: make(map[api.SessionID]*load)}
}

func (t *tally) add(c *api.Change) {
	if !c.Kind.HasParty() {
		return
	}
	held, waits := 0, 0
	switch c.Kind {
	case api.ChangeGranted:
		held = 1
	case api.ChangeEnded:
		held = -1
	case api.ChangeQueued:
		waits = 1
	case api.ChangeLeft:
		waits = -1
	case api.ChangeExtended, api.ChangeLine, api.ChangeMessage, api.ChangeStored:
		// The counts stay the same.
	}
	n, s := t.name(c.Name), t.session(c.Session)
	if c.Index > n.read { // otherwise the last read already includes it
		n.held, n.waits = n.held+held, n.waits+waits
	}
	if c.Index > s.read {
		s.holds, s.waits = s.holds+held, s.waits+waits
	}
	if held > 0 {
		t.grants++
		n.grants++
	}
	if n.past != nil && c.Index > n.past.read {
		n.past.add(c)
	}
}

// shown reports whether the lock is in use, or was recently.
func (n *nameCount) shown() bool { return n.held > 0 || n.waits > 0 || n.grants > idleThreshold }

// decay ages the counts by one second.
func (t *tally) decay() {
	t.seconds = t.seconds*decayFactor + 1
	t.grants *= decayFactor
	for _, n := range t.names {
		n.grants *= decayFactor
	}
}

// rate converts a decaying count to a rate per second.
func (t *tally) rate(count float64) float64 { return count / max(t.seconds, 1) }

func (t *tally) name(name string) *nameCount {
	if n := t.names[name]; n != nil {
		return n
	}
	if len(t.names) >= countedMax {
		t.forgetNames()
	}
	n := &nameCount{name: strings.Clone(name)}
	t.names[n.name] = n
	return n
}

// forgetNames keeps the top quarter by traffic, and the top quarter by queue length.
func (t *tally) forgetNames() {
	all := make([]*nameCount, 0, len(t.names))
	for _, n := range t.names {
		all = append(all, n)
	}
	clear(t.names)
	for _, by := range []func(a, b *nameCount) int{byTraffic, byQueue} {
		slices.SortFunc(all, by)
		for _, n := range all[:countedMax/4] {
			t.names[n.name] = n
		}
	}
	for _, n := range all {
		if n.past != nil {
			t.names[n.name] = n
		}
	}
}

func byTraffic(a, b *nameCount) int {
	return cmp.Or(cmp.Compare(b.grants, a.grants), cmp.Compare(a.name, b.name))
}

func byQueue(a, b *nameCount) int {
	return cmp.Or(cmp.Compare(b.waits, a.waits), cmp.Compare(a.name, b.name))
}

func (t *tally) session(id api.SessionID) *load {
	if s := t.sessions[id]; s != nil {
		return s
	}
	if len(t.sessions) >= countedMax {
		t.forgetSessions()
	}
	s := &load{id: id}
	t.sessions[id] = s
	return s
}

// forgetSessions keeps the heavier half.
func (t *tally) forgetSessions() {
	all := make([]*load, 0, len(t.sessions))
	for _, s := range t.sessions {
		all = append(all, s)
	}
	slices.SortFunc(all, byLoad)
	for _, s := range all[countedMax/2:] {
		delete(t.sessions, s.id)
	}
}

func byLoad(a, b *load) int {
	return cmp.Or(cmp.Compare(b.holds+b.waits, a.holds+a.waits), cmp.Compare(a.id, b.id))
}
