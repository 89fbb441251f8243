package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// A recallChecker checks what docs/reference/cached-locks.md says about recalls and blocks of
// tokens, from the commands, the outcomes and the changes.
type recallChecker struct {
	acquires  map[commandID]api.Command
	results   map[commandID]api.Result // the last one of each acquire
	lastEvent map[api.SessionID]api.EventID
	origins   map[api.GrantID]api.GrantID // of a converted grant: the one that was acquired
	recalled  map[api.GrantID]api.Instant // by origin
	blocks    map[api.GrantID]api.Result  // the responses of grants that are still cached
	sizes     map[api.GrantID]api.Token   // of the blocks that checkTokens has yet to see
	keptWith  map[api.GrantID]api.Token   // the tokens of cached grants that were kept
	names     map[api.Token]string        // of the tokens seen so far
	last      api.Token                   // the highest that was issued
	reserved  api.Token                   // the end of the last block
}

type commandID struct {
	session api.SessionID
	seq     api.Seq
}

func newRecallChecker() *recallChecker {
	return &recallChecker{
		acquires: map[commandID]api.Command{}, results: map[commandID]api.Result{},
		lastEvent: map[api.SessionID]api.EventID{},
		origins:   map[api.GrantID]api.GrantID{}, recalled: map[api.GrantID]api.Instant{},
		blocks: map[api.GrantID]api.Result{},
		sizes:  map[api.GrantID]api.Token{}, names: map[api.Token]string{}, keptWith: map[api.GrantID]api.Token{},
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
	return errors.Join(err, r.checkTokens(s.Changes()), checkTries(s))
}

func (r *recallChecker) acquired(s *State, id commandID, result api.Result) error {
	c := r.acquires[id]
	r.results[id] = result
	switch {
	case result.Status == api.StatusDeadlock:
		mightRunOut := s.searched.all >= deadlockVisitsShare // of visits, while it traced the cycle
		if links, ok := result.Cycle(); !ok && !mightRunOut {
			return fmt.Errorf("%v deadlocks, but the cycle is %v", id, links)
		}
	case result.Status != api.StatusOK:
	case c.Converts != 0:
		r.origins[result.Grant] = cmp.Or(r.origins[c.Converts], c.Converts)
	case c.Cache > 0 && result.BlockSize() > 0:
		r.blocks[result.Grant], r.sizes[result.Grant] = result, api.Token(result.BlockSize())
		if result.BlockSize() < api.BlockMin || result.BlockSize() > c.Cache {
			return fmt.Errorf("%v gets %d of %d tokens", id, result.BlockSize(), c.Cache)
		}
	}
	return nil
}

func (r *recallChecker) kept(result api.Result) error {
	if block, cached := r.blocks[result.Grant]; cached {
		if result.Token < block.Token || result.Token >= block.Token+api.Token(block.BlockSize()) {
			return fmt.Errorf("grant %d is kept with token %d, outside its block", result.Grant, result.Token)
		}
		delete(r.blocks, result.Grant)
		r.names[result.Token], r.keptWith[result.Grant] = "", result.Token
	}
	if _, recalled := r.recalled[cmp.Or(r.origins[result.Grant], result.Grant)]; recalled != result.WasRecalled() {
		return fmt.Errorf("grant %d is kept with WasRecalled %v; want %v", result.Grant, result.WasRecalled(), recalled)
	}
	return nil
}

func (r *recallChecker) event(s *State, id commandID, kind api.OutcomeKind, result api.Result) error {
	origin := cmp.Or(r.origins[result.Grant], result.Grant)
	at, recalled := r.recalled[origin]
	_, cached := r.blocks[result.Grant]
	switch {
	case kind == api.OutcomeGranted:
		return r.acquired(s, id, result)
	case kind == api.OutcomeRecall && (recalled || cached != (result.Until > 0)):
		return fmt.Errorf("grant %d is recalled until %d; before: %v, cached: %v", origin, result.Until, recalled, cached)
	case kind == api.OutcomeRecall:
		r.recalled[origin] = result.At
	case result.Status == api.StatusRecallTimeout && (!cached || !recalled || result.At < at.Add(api.RecallTimeout)):
		return fmt.Errorf("grant %d times out at %d; recalled at %d, cached: %v", origin, result.At, at, cached)
	}
	return nil
}

// checkTokens checks that every new token is above all earlier blocks. The keys of one etcd
// transaction share a token.
func (r *recallChecker) checkTokens(changes []api.Change) error {
	for _, c := range changes {
		name, known := r.names[c.Token]
		switch size := r.sizes[c.Grant]; {
		case c.Kind != api.ChangeGranted, known && size == 0 && (name == c.Name || name == ""):
		case c.Token <= r.reserved || c.Token < r.last || c.Token == r.last && c.Session != api.ReservedSession:
			return fmt.Errorf("grant %d gets token %d after %d, and a block up to %d", c.Grant, c.Token, r.last, r.reserved)
		case size > 0:
			r.names[c.Token] = c.Name
			r.last = c.Token + size - 1
			r.reserved = c.Token + size - 1
			delete(r.sizes, c.Grant) // the undo of a conversion can announce it again
		default:
			r.names[c.Token], r.last = c.Name, c.Token
		}
	}
	return nil
}

// checkTries checks that no try is left to wait for its own deadline. Each must be waiting for a
// cached grant or for an earlier try.
func checkTries(s *State) error {
	beyondLimits := s.locks.len() >= min(tryScanMax, triesReviewedMax) // a try then fails later
	if s.backlog.Len()+s.ended.Len() > 0 || beyondLimits {
		return nil
	}
	for w := range s.parked.Ascend {
		waits := !w.awaitsRecall || s.disconnectionOf(w.sender) != nil
		for h := range s.cached.Ascend {
			waits = waits || slices.ContainsFunc(w.specs, func(o api.LockSpec) bool {
				return o.Name == h.name || o.Covers(h.name)
			})
		}
		for e := range s.tries.Ascend {
			waits = waits || (e.waiter.before(&w.request) || slices.ContainsFunc(w.specs, func(o api.LockSpec) bool {
				return o.Covers(e.spec.Name) // it has passed the gate
			})) &&
				slices.ContainsFunc(w.specs, func(o api.LockSpec) bool {
					return o.Name == e.spec.Name || o.Covers(e.spec.Name) || e.spec.Covers(o.Name)
				})
		}
		if !waits {
			return fmt.Errorf("the try s%d#%d waits for nothing", w.sender, w.seq)
		}
	}
	return nil
}
