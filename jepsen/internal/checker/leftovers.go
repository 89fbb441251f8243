package checker

import (
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/jepsen/history"
)

// A Leftover is a holder that the service still lists long after the last fault and the last call.
// A parked grant has the owner that the service shows, and a Stage unless no client has its ticket.
type Leftover struct {
	Name string
	history.Holder
}

func (l *Leftover) isParked() bool { return l.Stage != 0 || api.ParseDetached(l.Owner).KeyHash != "" }

// LeftBehind returns a finding for each leftover that the history does not explain, with the
// operation that should have freed it. It also counts the tickets that a kill has lost.
//
// A queue redelivers a job until it succeeds or is discarded. So only the last holder of a ticket
// can strand it: by dying before it has delivered a success, or withdrawn a ticket that no queue
// has. Such a ticket awaits its deadline. No other holder has a reason to remain.
func LeftBehind(h history.History, left []Leftover) (found []Finding, lost int) {
	if len(left) == 0 {
		return nil, 0
	}
	e := newEstate(h)
	for i, l := range left {
		sameGrant := func(other Leftover) bool { return other.Owner == l.Owner && other.Stage == l.Stage }
		var a *account
		switch {
		case !l.isParked():
			a = e.blameSession(&l)
		case slices.ContainsFunc(left[:i], sameGrant): // another lock of its set
			continue
		case l.Stage == 0:
			a = e.blameDetach(l.Name)
		default:
			a = e.blameTicket(l.Stage)
		}
		if a == nil {
			lost++
			continue
		}
		found = append(found, a.finding(l.Name))
	}
	return found, lost
}

// An estate is what a history says about the locks that outlive its clients.
type estate struct {
	ops      []*history.Op // by call time
	tickets  history.Tickets
	acquires map[grantKey]*history.Op
	kills    map[uint64]bool // by session; each explains one ticket
}

func newEstate(h history.History) *estate {
	h = slices.Clone(h)
	h.Sort()
	e := &estate{tickets: h.Tickets(), acquires: make(map[grantKey]*history.Op), kills: make(map[uint64]bool)}
	for i := range h {
		o := &h[i]
		e.ops = append(e.ops, o)
		if o.Kind == history.Acquire && o.Status == history.OK {
			e.acquires[grantOf(o)] = o
		}
		if o.Kind == history.Kill {
			e.kills[o.Session] = true
		}
	}
	return e
}

// last returns the matching operation that was called last, or nil.
func (e *estate) last(matches func(*history.Op) bool) *history.Op {
	for _, o := range slices.Backward(e.ops) {
		if matches(o) {
			return o
		}
	}
	return nil
}

// useKill reports whether the history has a kill of the session that explains no other ticket.
func (e *estate) useKill(session uint64) bool {
	defer delete(e.kills, session)
	return e.kills[session]
}

const leftBehind = "was left behind"

func (e *estate) blameSession(l *Leftover) *account {
	a := newAccount(leftBehind)
	held := fmt.Sprintf("Session %d still holds it with token %d, although its client has exited or finished.",
		l.Session, l.Token)
	acquire := e.last(func(o *history.Op) bool {
		return o.Kind == history.Acquire && l.Token != 0 && slices.Contains(o.Tokens, l.Token) &&
			slices.Contains(o.Names(), l.Name)
	})
	if acquire == nil {
		a.add(held + " The end of that session, or the withdrawal of its acquire, should have freed it.")
		return a
	}
	a.add(held)
	end := e.last(func(o *history.Op) bool {
		ends := o.Kind == history.Release || o.Kind == history.Detach
		return ends && grantOf(o) == grantOf(acquire) || o.Kind == history.Close && o.Session == acquire.Session
	})
	if end == nil {
		a.add(fmt.Sprintf("Client %d acquired it at %s, and the end of its session should have freed it.",
			acquire.Client, instant(acquire.Return)), acquire)
		return a
	}
	return a.shouldHaveFreed(end, acquire)
}

// blameDetach accounts for a parked grant whose ticket no detach has returned, or returns nil.
func (e *estate) blameDetach(name string) *account {
	mayHaveParked := func(o *history.Op) bool {
		acquire := e.acquires[grantOf(o)]
		return o.Kind == history.Detach && o.Indeterminate() && o.Follows == 0 &&
			acquire != nil && slices.Contains(acquire.Names(), name)
	}
	if e.last(func(o *history.Op) bool { return mayHaveParked(o) && e.useKill(o.Session) }) != nil {
		return nil
	}
	a := newAccount(leftBehind)
	a.add("It is detached with a ticket that no client has, and no kill lost that ticket.")
	if detach := e.last(mayHaveParked); detach != nil {
		a.shouldHaveFreed(detach, e.acquires[grantOf(detach)])
	}
	return a
}

// blameTicket accounts for the parked grant of a key, or returns nil.
func (e *estate) blameTicket(key uint64) *account {
	hasKey := func(o *history.Op) bool { return e.tickets.Of(o.Stage).Key == key }
	var holder *history.Op // the acquire of the last one
	for _, o := range e.ops {
		if !hasKey(o) || o.Kind != history.Detach && (o.Kind != history.Acquire || o.Status != history.OK) {
			continue
		}
		if acquire := e.acquires[grantOf(o)]; acquire != nil && (holder == nil || isGrantedLater(acquire, holder)) {
			holder = acquire
		}
	}
	if holder != nil && e.useKill(holder.Session) {
		return nil
	}
	a := newAccount(leftBehind)
	a.add(fmt.Sprintf("It is still detached with the key of stage %d, and no kill lost that ticket.", key))
	if holder == nil {
		return a
	}
	duty := e.last(func(o *history.Op) bool {
		return o.Kind == history.Finish && o.Status == history.OK && hasKey(o) && o.Call > holder.Call ||
			(o.Frees || o.Kind == history.Detach) && grantOf(o) == grantOf(holder)
	})
	if duty == nil {
		a.add(fmt.Sprintf("Client %d held it last, from %s. Its redelivery or its max hold should have freed it.",
			holder.Client, instant(holder.Return)), holder)
		return a
	}
	return a.shouldHaveFreed(duty, holder)
}

// isGrantedLater orders two grants of one lock. A response can be delayed, but a token cannot.
func isGrantedLater(a, b *history.Op) bool {
	if len(a.Tokens) > 0 && len(b.Tokens) > 0 {
		return a.Tokens[0] > b.Tokens[0]
	}
	return a.Return > b.Return
}

// shouldHaveFreed concludes with the operation that has left the grant of an acquire behind.
func (a *account) shouldHaveFreed(o, acquire *history.Op) *account {
	what := string(o.Kind)
	switch {
	case o.Kind == history.Release && o.Frees:
		what = "success"
	case o.Kind == history.Loss:
		what = "revocation"
	case o.Kind == history.Finish:
		what = "discard"
	case o.Kind == history.Detach:
		what = "detach, whose ticket was to be withdrawn or to expire,"
	}
	a.add(fmt.Sprintf("Client %d acquired it at %s. Client %d's %s at %s should have freed it.",
		acquire.Client, instant(acquire.Return), o.Client, what, instant(o.Call)), o, acquire)
	return a
}
