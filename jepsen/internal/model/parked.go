package model

import (
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// A custody is the part of a grant that a detach with Op.Parks adds. Such a grant changes hands: it
// is parked, or one worker has resumed it. The zero value means an ordinary grant.
type custody struct {
	oldest   history.Ticket // the earliest ticket that is still valid
	stage    uint64         // of the last detach, whose max hold applies
	parked   bool           // otherwise it is resumed
	finished bool           // any end of the resumed grant frees its locks
}

func (g *grant) isResumed() bool { return g.custody != custody{} && !g.custody.parked }

// parkedAs returns the grant without its session. Its tokens are unknown, but higher.
func (g *grant) parkedAs(c custody) grant {
	c.parked = true
	parked := grant{custody: c, holds: make([]hold, len(g.holds))}
	for i, h := range g.holds {
		parked.holds[i] = hold{want: h.want, after: max(h.token, h.after)}
	}
	return parked
}

func (g *grant) hasLocks(wants []history.LockSpec) bool {
	return len(wants) == len(g.holds) &&
		!slices.ContainsFunc(g.holds, func(h hold) bool { return !slices.Contains(wants, h.want) })
}

// presented returns the index of the grant for which a stage's ticket is valid, or -1.
func (r Rules) presented(s State, stage uint64) int {
	t := r.Tickets.Of(stage)
	return slices.IndexFunc(s.grants, func(g grant) bool {
		return g.custody.oldest.Key == t.Key && g.custody.oldest.Handoffs <= t.Handoffs
	})
}

// park passes the grant at an index to o's ticket. A handoff keeps the worker's own ticket valid.
func (r Rules) park(s State, at int, o *history.Op) (State, bool) {
	g := &s.grants[at]
	if s.isReentered(at) {
		return s, o.Status == history.Unknown
	}
	c := custody{oldest: r.Tickets.Of(o.Stage), stage: o.Stage}
	if g.custody.oldest.Key == c.oldest.Key && !g.custody.finished {
		c.oldest = g.custody.oldest
	}
	parked := g.parkedAs(c)
	if o.Status == history.OK && len(o.Tokens) > 0 && o.Tokens[0] != 0 {
		h := &parked.holds[0]
		series := r.seriesOf(h.want, len(g.holds) > 1)
		if o.Tokens[0] <= s.highest.before(series) {
			return s, false
		}
		h.token, h.after = o.Tokens[0], 0
		s.highest = s.highest.with(series, h.token)
	}
	return s.replace(at, parked), true
}

// isReentered reports whether the grant at an index shares a hold with another of its owner.
func (s State) isReentered(at int) bool {
	g := &s.grants[at]
	shared := func(h hold) bool {
		return h.want.Mode != history.Permits &&
			slices.ContainsFunc(g.holds, func(own hold) bool { return own.want == h.want })
	}
	for i := range s.grants {
		if other := &s.grants[i]; i != at && other.belongsTo(g.session, g.owner) && slices.ContainsFunc(other.holds, shared) {
			return true
		}
	}
	return false
}

// resume replaces the parked grant at an index with o's, which ends the earlier stages' tickets.
func (r Rules) resume(s State, at int, o *history.Op) (State, bool) {
	parked := &s.grants[at]
	if !parked.custody.parked || !parked.hasLocks(o.Wants) {
		return s, false
	}
	next, ok := r.grant(s.without(at), o, custody{oldest: r.Tickets.Of(o.Stage), stage: parked.custody.stage})
	if !ok {
		return s, false
	}
	return next, true
}

// finish frees a parked grant. A worker keeps a resumed one, but can no longer park it again.
func (r Rules) finish(s State, o *history.Op) (State, bool) {
	at := r.presented(s, o.Stage)
	switch {
	case o.Status == history.Fail:
		return s, o.Code != history.NotHeld || at < 0
	case at < 0:
		return s, true
	case s.grants[at].custody.parked:
		return s.without(at), true
	}
	finished := s.grants[at]
	finished.custody.finished = true
	return s.replace(at, finished), true
}

// lapseParked frees the grant of o's stage if it is parked. A deadline that passes under a worker
// is the same as one that passes as soon as the worker's grant has ended.
func (r Rules) lapseParked(s State, o *history.Op) State {
	at := slices.IndexFunc(s.grants, func(g grant) bool { return g.custody.parked && g.custody.stage == o.Stage })
	if at < 0 || o.Withdrawn && s.grants[at].custody.oldest != r.Tickets.Of(o.Stage) {
		return s
	}
	return s.without(at)
}

// drop ends the grant at an index without a success. A resumed one awaits its redelivery.
func (s State) drop(at int) State {
	if g := &s.grants[at]; g.isResumed() && !g.custody.finished {
		return s.replace(at, g.parkedAs(g.custody))
	}
	return s.without(at)
}

func (s State) without(at int) State {
	s.grants = slices.Delete(slices.Clone(s.grants), at, at+1)
	return s
}

func (s State) replace(at int, g grant) State {
	s.grants = slices.Clone(s.grants)
	s.grants[at] = g
	return s
}

// showsOldToken reports whether an inspection saw a parked grant with its previous holder's token.
func (s State) showsOldToken(name string, seen history.Holder) bool {
	return slices.ContainsFunc(s.grants, func(g grant) bool {
		return g.custody.parked && g.custody.oldest.Key == seen.Stage && slices.ContainsFunc(g.holds, func(h hold) bool {
			return h.want.Name == name && seen.Token != 0 && seen.Token <= h.after
		})
	})
}

// ParkedStages returns the last stage of each parked or resumed grant that includes a lock.
func (s State) ParkedStages(name string) (stages []uint64) {
	for i := range s.grants {
		if g := &s.grants[i]; g.custody.stage != 0 && g.includes(name) {
			stages = append(stages, g.custody.stage)
		}
	}
	return stages
}
