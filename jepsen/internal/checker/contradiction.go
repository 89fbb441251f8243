package checker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/model"
)

// contradictions returns, for each lock of a part, a few operations that cannot all be true in any
// order. Each proves a violation without a search. Finding none within limit proves nothing.
func contradictions(rules model.Rules, part history.History, limit time.Duration) (found []Finding) {
	deadline := time.Now().Add(limit)
	sessions := make(map[uint64][]*history.Op)
	var ops []*history.Op
	for i := range part {
		if o := &part[i]; !rules.Ignores(o) && o.Kind != history.Lapse {
			sessions[o.Session] = append(sessions[o.Session], o)
			ops = append(ops, o)
		}
	}
	slices.SortStableFunc(ops, func(a, b *history.Op) int { return cmp.Compare(a.End(), b.End()) })
	locks := make(map[string][]*tenure)
	for _, o := range ops {
		if time.Now().After(deadline) {
			return nil
		}
		for i, name := range o.Names() {
			tenures := locks[name]
			if mayGrant(o) {
				tenures = append(tenures, newTenure(o, i, sessions[o.Session]))
			}
			locks[name] = tenures
		}
	}
	for _, name := range slices.Sorted(maps.Keys(locks)) {
		l := lockHistory{name, locks[name], stagesOf(part, locks[name]), rules.Tickets}
		if a := l.contradiction(ops, deadline); a != nil {
			found = append(found, a.finding(name))
		}
	}
	return found
}

// A lockHistory has all possible holds of one lock. Its rules each take an operation, and return an
// account of why its response is impossible, or nil.
type lockHistory struct {
	name    string
	tenures []*tenure // in the order of their responses
	stages  []*stage
	tickets history.Tickets
}

// contradiction returns the first instance of the most serious kind of violation.
func (l *lockHistory) contradiction(ops []*history.Op, deadline time.Time) *account {
	for _, rule := range []func(*history.Op) *account{
		l.tooManyHolders, l.droppedStage, l.resumedAfterEnd, l.staleToken, l.forgottenHolder, l.usedAfterEnd,
		l.phantomHolder, l.refusedWhileFree,
	} {
		for _, o := range ops {
			if o.Status == history.Unknown || time.Now().After(deadline) {
				break
			}
			if a := rule(o); a != nil {
				return a
			}
		}
	}
	return nil
}

// grantedBy returns o's tenure if o is a successful acquire of the lock, and otherwise nil.
func (l *lockHistory) grantedBy(o *history.Op) *tenure {
	if o.Kind != history.Acquire || o.Status != history.OK {
		return nil
	}
	return l.last(func(t *tenure) bool { return t.Op == o })
}

// last returns the last tenure that matches, or nil.
func (l *lockHistory) last(matches func(*tenure) bool) *tenure {
	for _, t := range slices.Backward(l.tenures) {
		if matches(t) {
			return t
		}
	}
	return nil
}

func (l *lockHistory) tooManyHolders(o *history.Op) *account {
	next := l.grantedBy(o)
	if next == nil {
		return nil
	}
	var holders []*tenure
	permits := uint64(next.want.Permits)
	for _, t := range l.tenures {
		together := t.heldThroughout(o) || t.heldAt(o.Return) && next.heldAt(o.Return)
		switch {
		case t == next || !together:
		case t.want.Mode == history.Permits && t.want.Limit == next.want.Limit:
			holders = append(holders, t)
			permits += uint64(t.want.Permits)
		case t.want.Limit != next.want.Limit:
			return conflict("was held with two different limits at once", o, next.acquired(), t)
		case t.want.Mode != next.want.Mode:
			return conflict("had a reader and a writer at once", o, next.acquired(), t)
		case t.want.Mode == history.Exclusive && !sameOwner(t.Op, o):
			did := next.acquired()
			if t.Client == o.Client {
				did = "acquired it again, as a separate holder,"
			}
			return conflict("had two holders at once", o, did, t)
		}
	}
	if permits <= uint64(next.want.Limit) {
		return nil
	}
	headline := fmt.Sprintf("has a limit of %d, but %d permits were held at once", next.want.Limit, permits)
	return conflict(headline, o, next.acquired(), holders...)
}

// conflict explains a grant that the holders left no room for. A holder that was told "not held" no
// longer relied on the lock, so the account is then about that response.
func conflict(headline string, grant *history.Op, did string, holders ...*tenure) *account {
	for _, t := range holders {
		if t.forgottenBy(grant.Return) {
			a := newAccount("forgot a holder").held(t).yet(t.denied, deed(t.denied))
			a.add(fmt.Sprintf("Client %d %s at %s.", grant.Client, did, instant(grant.Return)), grant)
			return a
		}
	}
	return newAccount(headline).held(holders...).yet(grant, did)
}

func (l *lockHistory) staleToken(o *history.Op) *account {
	next := l.grantedBy(o)
	if next == nil || next.token == 0 {
		return nil
	}
	earlier := l.last(func(t *tenure) bool { return t.token >= next.token && t.Return < o.Call })
	if earlier == nil {
		return nil
	}
	reentered := l.last(func(t *tenure) bool { return t != next && sameOwner(t.Op, o) && t.mayOverlap(o) })
	if reentered != nil && next.want.Mode != history.Permits {
		return nil // a reentrant acquire repeats its token
	}
	a := newAccount("gave out a fencing token that was not higher than an earlier one")
	a.add(fmt.Sprintf("Client %d got token %d at %s.", earlier.Client, earlier.token, instant(earlier.Return)), earlier.Op)
	return a.yet(o, fmt.Sprintf("asked later, and got token %d", next.token))
}

func (l *lockHistory) forgottenHolder(o *history.Op) *account {
	var denies func(*tenure) bool
	switch {
	case o.UsesGrant() && o.Code == history.NotHeld:
		denies = func(t *tenure) bool { return grantOf(t.Op) == grantOf(o) }
	case o.Name == l.name:
		denies = func(t *tenure) bool {
			return !slices.ContainsFunc(o.Holders, func(h history.Holder) bool { return h.Session == t.Session })
		}
	default:
		return nil
	}
	holder := l.last(func(t *tenure) bool { return t.heldThroughout(o) && denies(t) })
	if holder == nil {
		return nil
	}
	did := deed(o)
	if len(o.Holders) > 0 {
		did = "read it and saw only other holders"
	}
	return newAccount("forgot a holder").held(holder).yet(o, did)
}

func (l *lockHistory) usedAfterEnd(o *history.Op) *account {
	if t := l.grantedBy(o); t != nil && !t.mayOverlap(o) {
		a := newAccount("was granted to a session that had ended")
		a.add(fmt.Sprintf("Client %d's session had ended by %s.", t.Client, instant(t.ended.Return)), t.ended)
		return a.yet(o, t.acquired())
	}
	if !o.UsesGrant() || o.Status != history.OK {
		return nil
	}
	last, free := l.freeDuring(o, func(t *tenure) bool { return grantOf(t.Op) == grantOf(o) })
	if !free || last == nil {
		return nil
	}
	return newAccount("treated a former holder as its holder").freed(last).yet(o, "successfully "+deed(o))
}

func (l *lockHistory) phantomHolder(o *history.Op) *account {
	if o.Name != l.name {
		return nil
	}
	for _, h := range o.Holders {
		last, free := l.freeDuring(o, func(t *tenure) bool { return t.Session == h.Session })
		if !free || h.Session == 0 && len(l.stages) > 0 {
			continue
		}
		a := newAccount("listed a holder that did not hold it")
		if last == nil {
			a.add(fmt.Sprintf("Session %d had no successful or pending acquire.", h.Session))
		} else {
			a.freed(last)
		}
		return a.yet(o, "read it and saw that holder")
	}
	return nil
}

func (l *lockHistory) refusedWhileFree(o *history.Op) *account {
	if o.Kind != history.Acquire || o.Code != history.Busy || len(o.Wants) > 1 || len(l.stages) > 0 {
		return nil
	}
	if want := o.Wants[0]; want.Name != l.name || want.Permits > want.Limit {
		return nil
	}
	last, free := l.freeDuring(o, func(*tenure) bool { return true })
	if !free {
		return nil
	}
	a := newAccount("was refused while it was free")
	if last == nil {
		a.add("No other acquire had succeeded or could still succeed.")
	} else {
		a.freed(last)
	}
	return a.yet(o, deed(o))
}

// freeDuring reports whether no matching tenure can overlap o, and returns the last one that was
// granted before o, if any.
func (l *lockHistory) freeDuring(o *history.Op, matches func(*tenure) bool) (last *tenure, free bool) {
	if l.last(func(t *tenure) bool { return matches(t) && t.mayOverlap(o) }) != nil {
		return nil, false
	}
	return l.last(func(t *tenure) bool { return matches(t) && t.Status == history.OK && t.Call <= o.Return }), true
}
