package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// cachingCommand returns a command that concerns grants that accept recalls, or meets them.
func (b *blend) cachingCommand(n *native) api.Command {
	c, own := n.command(api.OpAcquire), b.s.grantsOf(n.id)
	switch op := b.IntN(20); {
	case op < 5 && len(own) > 0:
		c.Op, c.Grant = api.OpRelease, anyOf(b, own...).id
	case op < 7 && len(own) > 0:
		g := anyOf(b, own...)
		c.Op = api.OpKeep
		c.Grant = g.id
		c.Token = g.token + api.Token(b.IntN(api.BlockMin+2))
	case op == 7 && len(own) > 0:
		c.Converts = anyOf(b, own...).id
		c.Wait = anyOf(b, 0, 0, api.Forever)
		c.Detect = b.oneIn(2)
		for _, g := range b.s.namesOf(n.id, c.Converts) {
			c.Specs = append(c.Specs, api.LockSpec{Name: g.name, Kind: api.KindLock, Mode: api.Exclusive})
		}
	case op == 8:
		c.Op = api.OpRecall
		c.Specs = []api.LockSpec{{Name: b.name()}}
		c.Notify = b.oneIn(2)
	case op < 14:
		c.Specs = []api.LockSpec{b.cacheableLock()}
		c.Cache, c.Owner = anyOf[uint32](b, api.BlockMin, 100, api.BlockMax), anyOf(b, "", "o", "c")
		c.Wait, c.Notify = anyOf(b, 0, 0, 4*api.Second), b.oneIn(4)
	default:
		b.acquire(&c)
		c.Wait, c.Notify = anyOf(b, 0, 0, 0, c.Wait), b.oneIn(2)
		if c.Job != nil {
			c.Clock = api.WallTime(b.s.now)
		} else if b.oneIn(3) {
			c.Behalf = api.BehalfAnother
			c.For = b.natives[0].id
			c.Secret = api.Secret{1}
			c.Nonce = api.Nonce{Hi: 1, Lo: b.nonces / 2}
			c.Nonce = anyOf(b, c.Nonce, c.Nonce.Remembered())
		}
	}
	return c
}

func (b *blend) cacheableLock() api.LockSpec {
	return api.LockSpec{
		Name: anyOf(b, "a/x", "a/b/x", "z", "y/x"), Kind: api.KindLock, Mode: anyOf(b, api.Shared, api.Exclusive),
	}
}

// A recallChecker checks what docs/reference/guarantees.md says about recalls and blocks of tokens,
// from the commands, the outcomes and the changes.
type recallChecker struct {
	acquires  map[commandID]api.Command
	results   map[commandID]api.Result // the last one of each acquire
	lastEvent map[api.SessionID]api.EventID
	origins   map[api.GrantID]api.GrantID // of a converted grant: the one that was acquired
	recalled  map[api.GrantID]api.Instant // by origin
	blocks    map[api.GrantID]api.Result  // the responses of grants that are still cached
	sizes     map[api.GrantID]api.Token   // of the blocks that checkTokens has yet to see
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
		sizes:  map[api.GrantID]api.Token{}, names: map[api.Token]string{},
	}
}

func (r *recallChecker) check(s *State, all []api.Command, out []api.Outcome) (err error) {
	for _, o := range out {
		id := commandID{o.Key.Session, o.Key.Seq}
		switch {
		case o.Kind == api.OutcomeResponse && all[o.Pos].Op == api.OpAcquire:
			r.acquires[id] = all[o.Pos]
			err = errors.Join(err, r.acquired(id, o.Result))
		case o.Kind == api.OutcomeResponse && all[o.Pos].Op == api.OpKeep && o.Result.Status == api.StatusOK:
			err = errors.Join(err, r.kept(o.Result))
		case o.Event > r.lastEvent[id.session]:
			r.lastEvent[id.session] = o.Event
			err = errors.Join(err, r.event(id, o.Kind, o.Result))
		}
	}
	return errors.Join(err, r.checkTokens(s.Changes()), checkTries(s))
}

func (r *recallChecker) acquired(id commandID, result api.Result) error {
	c := r.acquires[id]
	r.results[id] = result
	switch {
	case result.Status == api.StatusDeadlock:
		if links, ok := api.DecodeLinks(result.Body); !ok {
			return fmt.Errorf("%v deadlocks, but the cycle is %v", id, links)
		}
	case result.Status != api.StatusOK:
	case c.Converts != 0:
		r.origins[result.Grant] = cmp.Or(r.origins[c.Converts], c.Converts)
	case c.Cache > 0 && result.Value > 0:
		r.blocks[result.Grant], r.sizes[result.Grant] = result, api.Token(result.Value)
		if result.Value < api.BlockMin || result.Value > uint64(c.Cache) {
			return fmt.Errorf("%v gets %d of %d tokens", id, result.Value, c.Cache)
		}
	}
	return nil
}

func (r *recallChecker) kept(result api.Result) error {
	if block, cached := r.blocks[result.Grant]; cached {
		if result.Token < block.Token || result.Token >= block.Token+api.Token(block.Value) {
			return fmt.Errorf("grant %d is kept with token %d, outside its block", result.Grant, result.Token)
		}
		delete(r.blocks, result.Grant)
		r.names[result.Token] = ""
	}
	if _, recalled := r.recalled[cmp.Or(r.origins[result.Grant], result.Grant)]; recalled != (result.Value == 1) {
		return fmt.Errorf("grant %d is kept with value %d; recalled: %v", result.Grant, result.Value, recalled)
	}
	return nil
}

func (r *recallChecker) event(id commandID, kind api.OutcomeKind, result api.Result) error {
	origin := cmp.Or(r.origins[result.Grant], result.Grant)
	at, recalled := r.recalled[origin]
	_, cached := r.blocks[result.Grant]
	switch {
	case kind == api.OutcomeGranted:
		return r.acquired(id, result)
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
	if s.backlog.Len()+s.ended.Len() > 0 {
		return nil
	}
	for w := range s.parked.Ascend {
		waits := !w.awaitsRecall || s.disconnectionOf(w.sender) != nil || s.guards(w.specs[0].Name)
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
