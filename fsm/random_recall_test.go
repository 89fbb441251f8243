package fsm

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
)

// A recallChecker checks that each grant is recalled once, and that tokens rise, from the commands,
// the outcomes and the changes.
type recallChecker struct {
	acquires  map[commandID]api.Command
	lastEvent map[api.SessionID]api.EventID
	origins   map[api.GrantID]api.GrantID // of a converted grant: the one that was acquired
	recalled  map[api.GrantID]bool        // by origin
	names     map[api.Token]string        // of the tokens seen so far
	last      api.Token                   // the highest that was issued
}

type commandID struct {
	session api.SessionID
	seq     api.Seq
}

func newRecallChecker() *recallChecker {
	return &recallChecker{
		acquires:  map[commandID]api.Command{},
		lastEvent: map[api.SessionID]api.EventID{},
		origins:   map[api.GrantID]api.GrantID{}, recalled: map[api.GrantID]bool{},
		names: map[api.Token]string{},
	}
}

func (r *recallChecker) check(s *State, all []api.Command, out []api.Outcome) (err error) {
	for i, o := range out {
		id := commandID{o.Key.Session, o.Key.Seq}
		switch {
		case o.Kind == api.OutcomeResponse && (o.Result.Index != s.applied || o.Result.Order != uint32(i+1)): // to a retry
		case o.Kind == api.OutcomeResponse && all[o.Pos].Op == api.OpAcquire:
			r.acquires[id] = all[o.Pos]
			err = errors.Join(err, r.acquired(s, id, o.Result))
		case o.Kind == api.OutcomeResponse && all[o.Pos].Op == api.OpKeep && o.Result.Status == api.StatusOK:
			err = errors.Join(err, r.kept(o.Result))
		case o.Event > r.lastEvent[id.session]:
			r.lastEvent[id.session] = o.Event
			err = errors.Join(err, r.event(s, id, o.Kind, o.Result))
		}
	}
	return errors.Join(err, r.checkTokens(s.Changes()))
}

func (r *recallChecker) acquired(s *State, id commandID, result api.Result) error {
	c := r.acquires[id]
	switch {
	case result.Status == api.StatusDeadlock:
		mightRunOut := s.searched.all >= deadlockVisitsShare // of visits, while it traced the cycle
		if links, ok := result.Cycle(); !ok && !mightRunOut {
			return fmt.Errorf("%v deadlocks, but the cycle is %v", id, links)
		}
	case result.Status != api.StatusOK:
	case c.Converts != 0:
		r.origins[result.Grant] = cmp.Or(r.origins[c.Converts], c.Converts)
	}
	return nil
}

func (r *recallChecker) kept(result api.Result) error {
	if recalled := r.recalled[cmp.Or(r.origins[result.Grant], result.Grant)]; recalled != result.WasRecalled() {
		return fmt.Errorf("grant %d is kept with WasRecalled %v; want %v", result.Grant, result.WasRecalled(), recalled)
	}
	return nil
}

func (r *recallChecker) event(s *State, id commandID, kind api.OutcomeKind, result api.Result) error {
	origin := cmp.Or(r.origins[result.Grant], result.Grant)
	switch {
	case kind == api.OutcomeGranted:
		return r.acquired(s, id, result)
	case kind == api.OutcomeRecall && r.recalled[origin]:
		return fmt.Errorf("grant %d is recalled again", origin)
	case kind == api.OutcomeRecall:
		r.recalled[origin] = true
	}
	return nil
}

// checkTokens checks that every new token is above all earlier ones. The keys of one etcd
// transaction share a token.
func (r *recallChecker) checkTokens(changes []api.Change) error {
	for _, c := range changes {
		switch {
		case c.Kind != api.ChangeGranted, r.names[c.Token] == c.Name:
		case c.Token < r.last || c.Token == r.last && c.Session != api.ReservedSession:
			return fmt.Errorf("grant %d gets token %d after %d", c.Grant, c.Token, r.last)
		default:
			r.names[c.Token], r.last = c.Name, c.Token
		}
	}
	return nil
}
