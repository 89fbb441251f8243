package checker

import (
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// A stage is a detach, with the bounds on its hold that are true in every order.
type stage struct {
	*history.Op
	mayEnd *history.Op // the first call that might have ended the hold; at the latest, its expiry
	ended  *history.Op // the first response by which it had certainly ended, or nil
	// alone means that the hold is exclusive. Otherwise the bounds can be those of another hold.
	alone bool
}

// stagesOf returns the detached holds that the tenures of one lock might have left.
func stagesOf(part history.History, tenures []*tenure) (all []*stage) {
	modes := make(map[grantKey]history.Mode)
	for _, t := range tenures {
		modes[grantOf(t.Op)] = t.want.Mode
	}
	var changes []*history.Op
	for i := range part {
		o := &part[i]
		mayConcern := o.Kind == history.Finish || modes[grantOf(o)] != ""
		if o.Kind == history.Lapse || changesDetached(o) && o.Status != history.Fail && mayConcern {
			changes = append(changes, o)
		}
	}
	for _, o := range changes {
		if o.Kind == history.Detach {
			s := newStage(o, changes)
			s.alone = modes[grantOf(o)] == history.Exclusive
			all = append(all, s)
		}
	}
	return all
}

func newStage(detach *history.Op, changes []*history.Op) *stage {
	s := &stage{Op: detach}
	for _, o := range changes {
		if o == detach || o.End() < detach.Call || o.Kind == history.Lapse && o.Stage != detach.Stage {
			continue
		}
		if s.mayEnd == nil || o.Call < s.mayEnd.Call {
			s.mayEnd = o
		}
		if o.UsesGrant() && o.Follows == 0 && o.Status == history.OK && detach.End() < o.Call {
			s.ended = firstReturned(s.ended, o)
		}
	}
	return s
}

// droppedStage finds a grant without the ticket, or a denial of the hold, before it can have ended.
func (l *lockHistory) droppedStage(o *history.Op) *account {
	if o.Kind != history.Acquire || !slices.Contains(o.Names(), l.name) {
		return nil
	}
	for _, s := range l.stages {
		if !s.alone || s.End() >= o.Call || o.Return >= s.mayEnd.Call {
			continue
		}
		headline := "forgot a detached hold"
		switch {
		case o.Stage == s.Stage && o.Code == history.NotHeld:
		case l.tickets.Of(o.Stage).Key != l.tickets.Of(s.Stage).Key && o.Status == history.OK && !l.mayReenter(o):
			headline = "was granted past a detached hold"
		default:
			continue
		}
		a := newAccount(headline)
		a.add(fmt.Sprintf("Client %d detached it as stage %d at %s, and nothing could end that hold until %s.",
			s.Client, s.Stage, instant(s.Return), instant(s.mayEnd.Call)), s.Op, s.mayEnd)
		return a.yet(o, deed(o))
	}
	return nil
}

// mayReenter reports whether o's owner might have resumed the lock before it acquired it again.
func (l *lockHistory) mayReenter(o *history.Op) bool {
	return !o.Resumes() && l.last(func(t *tenure) bool { return t.Resumes() && sameOwner(t.Op, o) }) != nil
}

func (l *lockHistory) resumedAfterEnd(o *history.Op) *account {
	if !o.Resumes() || o.Status != history.OK {
		return nil
	}
	for _, s := range l.stages {
		if !s.alone || s.Stage != o.Stage || s.ended == nil || s.ended.Return >= o.Call {
			continue
		}
		a := newAccount("was resumed with the ticket of a hold that had ended")
		a.add(fmt.Sprintf("Client %d detached it as stage %d at %s. Client %d %s at %s, which ended that stage.",
			s.Client, s.Stage, instant(s.Return), s.ended.Client, deed(s.ended), instant(s.ended.Return)), s.Op, s.ended)
		return a.yet(o, deed(o))
	}
	return nil
}
