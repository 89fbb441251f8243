package fsm

import (
	"math"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/fsm/quota"
)

// A View is the state after one entry. It does not change, and any goroutine may read it
// while Apply runs.
type View struct {
	content
	accounts *quota.Accounts // what identities have
	total    quota.Use       // what they have together
	space    *keyspace.View  // nil if it is unused
}

// View returns a view of the current state. Its cost does not depend on the size: objects
// are copied when later entries change them.
func (s *State) View() *View { return s.ViewAt(s.now) }

// ViewAt is a View as if an entry at now had been applied that changes nothing. Nothing may be due
// until then: see NextDeadline.
func (s *State) ViewAt(now Instant) *View {
	s.era++ // all objects may be in a View now
	v := &View{content: s.content}
	v.now = max(now, s.now)
	v.sessions, v.locks, v.grants = s.sessions.Clone(), s.locks.Clone(), s.grants.Clone()
	v.parked, v.queues = s.parked.Clone(), s.queues.Clone()
	v.ownerQueues, v.nested = s.ownerQueues.Clone(), s.nested.Clone()
	v.placeholders, v.memoriesByEnd, v.stored = s.placeholders.Clone(), s.memoriesByEnd.Clone(), s.stored.Clone()
	v.ended, v.backlog = s.ended.Clone(), s.backlog.Clone()
	v.accounts, v.total = s.quotas.Accounts(), s.quotas.Totals()
	s.addSpace(v)
	return v
}

// Peek returns a view that must no longer be used once an entry is applied, or Peek is called
// again. It costs less than a View, of which later entries have to copy what they change.
func (s *State) Peek() *View { return s.peekAt(s.now) }

// PeekAt is Peek with the times as of now, for readers that delay entries. What is due until then is still there.
func (s *State) PeekAt(now Instant) BriefView { return BriefView{s.peekAt(now)} }

func (s *State) peekAt(now Instant) *View {
	s.peeked = View{content: s.content, accounts: s.quotas.Peek(), total: s.quotas.Totals()}
	s.peeked.now = max(now, s.now)
	s.addSpace(&s.peeked)
	return &s.peeked
}

func (s *State) addSpace(v *View) {
	if !s.space.Unused() {
		v.space = s.space.View(keyspace.Revision(s.LastToken()), int64(v.now))
	}
}

// Keyspace is the keyspace in the view.
func (v *View) Keyspace() *keyspace.View {
	var keys keyspace.View
	if v.space != nil {
		keys = *v.space
	} else {
		keys = *keyspace.New().View(keyspace.Revision(v.LastToken()), int64(v.now))
	}
	keys.Recovering = v.recovery.quiet > v.now
	keys.Hides = func(name string) bool {
		l, used := v.locks.Get(&lock{name: name})
		return used && l.kind == KindLock && !l.shown
	}
	return &keys
}

// Guarded lists the prefixes of guarded names, as the last OpGuard set them. Do not change it.
func (v *View) Guarded() []string { return v.guarded }

// Lock returns one name; Kind is 0 and the lists are empty if it is idle.
func (v *View) Lock(name string) LockView {
	l := v.show(name, ListedMax, math.MaxInt)
	l.WaitChain, l.Stored = v.WaitChain(name), v.storedOf(name)
	return l
}

// Locks returns a page of at most limit names, sorted, that begin with prefix and are
// greater than after. more tells whether others follow. A page ends early when it has
// PageHoldsMax holders and waiters.
func (v *View) Locks(prefix, after string, limit int) (page []LockView, more bool) {
	listed := 0
	for l := range from(v.locks, &lock{name: max(prefix, after)}) {
		switch {
		case l.name <= after && after != "":
			continue
		case !strings.HasPrefix(l.name, prefix):
			return page, false
		case len(page) >= limit || listed >= PageHoldsMax:
			return page, true
		}
		shown := v.showLock(l, ListedMax, math.MaxInt)
		listed += len(shown.Holders) + len(shown.Waiters)
		page = append(page, shown)
	}
	return page, false
}

// show returns a name with at most listed holders, and as many waiters. Of each hold it counts at most counted grants.
func (v *View) show(name string, listed, counted int) LockView {
	if l, ok := v.locks.Get(&lock{name: name}); ok {
		return v.showLock(l, listed, counted)
	}
	return LockView{Name: name}
}

func (v *View) showLock(l *lock, listed, counted int) LockView {
	shown := LockView{
		Name: l.name, Kind: l.kind, Limit: l.limit, Holds: l.holds, Waits: l.waiting, Holders: v.holders(l, listed, counted),
	}
	if l.waiting > 0 {
		shown.Waiters = v.waiters(l, listed)
	}
	return shown
}

// holders lists the holds of a lock by owner, and those of a semaphore by number. The grants of a hold after the first
// counted ones are skipped.
func (v *View) holders(l *lock, listed, counted int) []HolderView {
	var all []HolderView
	var last, from *grant
	var label string
	var clientEnds Instant
	visit := func(g *grant) bool {
		again := last != nil && l.kind == KindLock && sameHold(last, g) // another grant of the same hold
		if !again && len(all) == listed {
			return false
		}
		by := g.holder()
		if !again {
			label, clientEnds = v.client(&by)
		}
		ends := clientEnds
		if g.until != 0 {
			ends = min(ends, g.until)
		}
		if again {
			h := &all[len(all)-1]
			h.Count++
			h.Expires = max(h.Expires, ends.Sub(v.now))
			if int(h.Count) < counted {
				return true
			}
			from = &grant{session: g.session, kind: g.kind, owner: g.owner, id: math.MaxUint64} // after the hold
			return false
		}
		shown := HolderView{
			Session: g.session, Label: label, Identity: g.identity.Title(), Owner: by.shown(), Mode: g.mode, Permits: g.permits,
			Count: 1, Token: g.token, Held: v.now.Sub(g.since), Expires: ends.Sub(v.now),
			Turn: g.turn(), Since: g.basis(),
		}
		if shown.ByValue = g.kind == holderValue; shown.ByValue {
			shown.Value = g.owner
		}
		all, last = append(all, shown), g
		return true
	}
	for l.holders.each(nil, visit); from != nil; {
		next := from
		from = nil
		l.holders.each(next, visit)
	}
	return all
}

func (v *View) waiters(l *lock, listed int) []WaiterView {
	var all []WaiterView
	for e := range from(v.queues, firstOf(l.name)) {
		if e.want.Name != l.name || len(all) == listed {
			break
		}
		w := e.waiter
		label, _ := v.client(&w.holder)
		all = append(all, WaiterView{
			Session: w.session, Label: label, Owner: w.shown(), Mode: e.want.Mode, Permits: e.want.Permits,
			Position: uint32(len(all)) + 1, Waiting: v.now.Sub(w.since), Turn: w.turn, Denied: w.denied, Within: sessionsOf(w.within),
		})
	}
	return all
}

func sessionsOf(refs []GrantRef) (all []SessionID) {
	for _, ref := range refs {
		all = append(all, ref.Session)
	}
	return all
}

// client says whose a hold or a wait is, for people, and when that client ends unless it renews its session or lease.
func (v *View) client(h *holder) (label string, ends Instant) {
	if h.kind == holderKey {
		lease, ends := v.space.LeaseOf(h.owner)
		if label = "etcd client"; lease != 0 {
			label += ", lease " + strconv.FormatInt(int64(lease), 16) // as etcdctl has it
		}
		return label, Instant(ends)
	}
	ss, open := v.sessions.Get(&session{id: h.session})
	if !open {
		return v.endedLabel(h.session), v.now
	}
	if h.kind == holderNobody {
		return labelLeft, ss.deadline
	}
	return ss.label, ss.deadline
}

// LockView is one name in a list.
type LockView struct {
	Name    string
	Kind    Kind    // 0 when nobody holds or waits for the name
	Limit   Permits // of a semaphore: the smallest that its holders have asked for; else 0
	Holds   uint32  // number of all; Holders are the first ListedMax
	Waits   uint32  // number of all; Waiters are the first ListedMax
	Holders []HolderView
	Waiters []WaiterView

	// Only of one name that was asked for.
	WaitChain []Link // what keeps it from becoming free, if a holder waits for something else
	Stored    Stored // its value, also while it is free
}

// HolderView is one hold of a name. Session is 0 if it belongs to no session.
type HolderView struct {
	Session SessionID
	Label   string // of the session; of a client of etcd, that it is one, and its lease
	// Identity is the party that the hold belongs to: see Command.Identity.
	Identity string
	Owner    string // or value, in printable form, of which a long one is shortened
	ByValue  bool   // any client that knows the value holds it, as Redis clients do
	Value    string // any bytes. Only a node's own view has it
	Mode     Mode
	Permits  Permits
	Count    uint32 // grants of the hold
	Token    Token
	Held     Duration // since the hold's first grant
	Expires  Duration // until the session, the lease or the MaxHold ends, whichever is first

	// Of a guarded name; only a node's own view has them.
	Turn  WaiterID // for which the key was written
	Since Instant  // what the last OpConfirm said
}

// Ends tells whether the hold ends by itself if nobody renews it.
func (h *HolderView) Ends() bool { return h.Expires < KeyTTLMax }

// labelLeft names who has what is left of a MinHold. The session that had the lock, and its label, may be gone.
const labelLeft = "an ended job"

// IsMinHold tells whether the hold is what is left of a MinHold: its client has released the name, or died.
func (h *HolderView) IsMinHold() bool { return h.Session == ReservedSession && h.Label == labelLeft }

// WaiterView is one place in a name's queue.
type WaiterView struct {
	Session  SessionID
	Label    string
	Owner    string
	Mode     Mode
	Permits  Permits
	Position uint32 // from 1
	Waiting  Duration

	// Only a node's own view has these.
	Within []SessionID // whose grants are kept until the wait has ended: see Command.Within
	Turn   WaiterID
	Denied bool // an OpConfirm has said that another client has the key of the guarded name
}
