package model

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// A detachedHold keeps a lock between two grants, after a detach without Op.Parks. It has no
// session, so only a release that frees, the next detach or a lapse ends it. Its resumer's grant is
// an ordinary one, which can outlast it.
type detachedHold struct {
	name  string
	stage uint64
	token uint64 // 0 if unknown
}

func (s State) detachedOn(name string) (detachedHold, bool) {
	at := slices.IndexFunc(s.detached, func(d detachedHold) bool { return d.name == name })
	if at < 0 {
		return detachedHold{}, false
	}
	return s.detached[at], true
}

// Stage returns the stage and the token of a lock's detached hold, or zeros if it has none.
func (s State) Stage(name string) (stage, token uint64) {
	d, _ := s.detachedOn(name)
	return d.stage, d.token
}

// grantsOn counts the grants that include a lock.
func (s State) grantsOn(name string) (n int) {
	for i := range s.grants {
		if s.grants[i].includes(name) {
			n++
		}
	}
	return n
}

// detach replaces a grant, and the hold that it resumed, with a new hold in one step.
func (r Rules) detach(s State, o *history.Op) (State, bool) {
	at := s.find(o.Session, o.Grant)
	if o.Status == history.Fail {
		return s, o.Code != history.NotHeld || at < 0
	}
	if at < 0 {
		return s, o.Status == history.Unknown
	}
	if o.Parks {
		return r.park(s, at, o)
	}
	want := s.grants[at].holds[0].want
	if len(s.grants[at].holds) > 1 || want.Mode != history.Exclusive || s.grantsOn(want.Name) > 1 {
		return s, o.Status == history.Unknown
	}
	d := detachedHold{name: want.Name, stage: o.Stage}
	if o.Status == history.OK && len(o.Tokens) > 0 && o.Tokens[0] != 0 {
		series := r.seriesOf(want, false)
		if d.token = o.Tokens[0]; d.token <= s.highest.before(series) {
			return s, false
		}
		s.highest = s.highest.with(series, d.token)
	}
	s = s.without(at)
	s.detached = append(s.withoutDetached(d.name).detached, d)
	slices.SortFunc(s.detached, func(a, b detachedHold) int { return cmp.Compare(a.name, b.name) })
	return s, true
}

// letsPast reports whether a lock's detached hold, or the lack of one, allows an acquire that the
// lock's grants allow. A resume needs its own stage, and never reenters.
func (s State) letsPast(o *history.Op, name string, reenters bool) bool {
	d, found := s.detachedOn(name)
	if o.Resumes() {
		return d.stage == o.Stage && !reenters && len(o.Wants) == 1 && o.Wants[0].Mode == history.Exclusive
	}
	return !found || reenters
}

// allowsRefusal reports whether a resume can fail as o did. It has no queue to explain a refusal.
func (r Rules) allowsRefusal(s State, o *history.Op) bool {
	if at := r.presented(s, o.Stage); at >= 0 {
		return o.Code != history.NotHeld && (o.Code != history.Busy || s.grants[at].isResumed())
	}
	name := o.Wants[0].Name
	d, _ := s.detachedOn(name)
	switch o.Code {
	case history.Busy:
		return d.stage == o.Stage && s.grantsOn(name) > 0
	case history.NotHeld:
		return d.stage != o.Stage
	}
	return true
}

func (s State) lapse(stage uint64) State {
	s.detached = slices.DeleteFunc(slices.Clone(s.detached), func(d detachedHold) bool { return d.stage == stage })
	return s
}

func (s State) withoutDetached(name string) State {
	s.detached = slices.DeleteFunc(slices.Clone(s.detached), func(d detachedHold) bool { return d.name == name })
	return s
}
