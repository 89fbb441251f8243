package overview

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// A tally counts changes, by name and by session, in bounded memory. If there are more names than it can count, it keeps those with most traffic and those
// with the longest queues.
type tally struct {
	names    map[string]*nameCount
	sessions map[fsm.SessionID]*load
	grants   float64 // of all names, fading
	seconds  float64 // the sum of the weights of all seconds, by which a rate is an average from the first second on
}

// A nameCount is what is known of a name from its changes.
type nameCount struct {
	name   string
	grants float64 // fading
	held   int     // grants, and
	waits  int     // waiters: those of the last reading, and the changes since
	read   fsm.Index
	chosen bool    // by a viewer: it is kept
	recent []event // the latest last
}

// A load is how much a session holds and waits for.
type load struct {
	id           fsm.SessionID
	holds, waits int // those of the last reading, and the changes since
	read         fsm.Index
}

// shown tells whether the session holds or waits for something.
func (s *load) shown() bool { return s.holds+s.waits > 0 }

// An event is a change of a name.
type event struct {
	at      fsm.Instant
	kind    fsm.ChangeKind
	why     fsm.Status
	session fsm.SessionID
	token   fsm.Token
	label   string
	owner   string
}

func newTally() *tally {
	return &tally{names: make(map[string]*nameCount), sessions: make(map[fsm.SessionID]*load)}
}

// add counts a change.
func (t *tally) add(c *fsm.Change) {
	if c.Kind == fsm.ChangeMessage {
		return
	}
	held, waits := 0, 0
	switch c.Kind {
	case fsm.ChangeGranted:
		held = 1
	case fsm.ChangeEnded:
		held = -1
	case fsm.ChangeQueued:
		waits = 1
	case fsm.ChangeLeft:
		waits = -1
	}
	n, s := t.name(c.Name), t.session(c.Session)
	if c.Index > n.read { // else the reading has it already
		n.held, n.waits = n.held+held, n.waits+waits
	}
	if c.Index > s.read {
		s.holds, s.waits = s.holds+held, s.waits+waits
	}
	if held > 0 {
		t.grants++
		n.grants++
	}
	if c.Kind != fsm.ChangeLeft || c.Reason != fsm.StatusOK { // then the grant says it
		n.note(c)
	}
}

// shown tells whether the name is in use, or was in the last seconds.
func (n *nameCount) shown() bool { return n.held > 0 || n.waits > 0 || n.grants > fadedMax }

// note keeps a change, in place of the oldest one.
func (n *nameCount) note(c *fsm.Change) {
	most := recentMax
	if n.chosen {
		most = recentChosenMax
	}
	if len(n.recent) >= most {
		n.recent = slices.Delete(n.recent, 0, len(n.recent)-most+1)
	}
	owner := c.Owner
	if by, ok := admin.NoteOf(&fsm.HolderView{Session: c.Session, Owner: owner}); ok {
		owner = by.Holder()
	}
	n.recent = append(n.recent, event{c.At, c.Kind, c.Reason, c.Session, c.Token, c.Label, cut(owner)})
}

// fade ends a second.
func (t *tally) fade() {
	t.seconds = t.seconds*fading + 1
	t.grants *= fading
	for _, n := range t.names {
		n.grants *= fading
	}
}

// rate converts a fading count to one per second.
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

// forgetNames keeps a quarter of the names for their traffic, and a quarter for their queues.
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
		if n.chosen {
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

func (t *tally) session(id fsm.SessionID) *load {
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

// forgetSessions keeps the half that holds and waits for most.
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

// cut shortens an owner.
func cut(owner string) string {
	if len(owner) <= ownerShownMax {
		return owner
	}
	return strings.ToValidUTF8(strings.Clone(owner[:ownerShownMax]), "") + "…"
}
