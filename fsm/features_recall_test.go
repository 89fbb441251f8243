package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// cachingCommand returns a command that concerns grants that accept recalls, or meets them.
func (b *blend) cachingCommand(n *native) Command {
	c, own := n.command(OpAcquire), b.s.grantsOf(n.id)
	switch op := b.IntN(20); {
	case op < 5 && len(own) > 0:
		c.Op, c.Grant = OpRelease, anyOf(b, own...).id
	case op < 7 && len(own) > 0:
		g := anyOf(b, own...)
		c.Op, c.Grant, c.Token = OpKeep, g.id, g.token+Token(b.IntN(BlockMin+2))
	case op == 7 && len(own) > 0:
		c.Converts, c.Wait, c.Detect = anyOf(b, own...).id, anyOf(b, 0, 0, Forever), b.oneIn(2)
		for _, g := range b.s.namesOf(n.id, c.Converts) {
			c.Specs = append(c.Specs, LockSpec{Name: g.name, Kind: KindLock, Mode: Exclusive})
		}
	case op == 8:
		c.Op, c.Specs, c.Notify = OpRecall, []LockSpec{{Name: b.name()}}, b.oneIn(2)
	case op < 14:
		c.Specs = []LockSpec{b.cacheableLock()}
		c.Cache, c.Owner = anyOf[uint32](b, BlockMin, 100, BlockMax), anyOf(b, "", "o", "c")
		c.Wait, c.Notify = anyOf(b, 0, 0, 4*Second), b.oneIn(4)
	default:
		b.acquire(&c)
		c.Wait, c.Notify = anyOf(b, 0, 0, 0, c.Wait), b.oneIn(2)
		if c.Job != nil {
			c.Clock = WallTime(b.s.now)
		} else if b.oneIn(3) {
			c.Behalf, c.For, c.Secret = BehalfAnother, b.natives[0].id, Secret{1}
			c.Nonce = Nonce{Hi: 1, Lo: b.nonces / 2}
			c.Nonce = anyOf(b, c.Nonce, c.Nonce.Remembered())
		}
	}
	return c
}

func (b *blend) cacheableLock() LockSpec {
	return LockSpec{Name: anyOf(b, "a/x", "a/b/x", "z", "y/x"), Kind: KindLock, Mode: anyOf(b, Shared, Exclusive)}
}

// A recallChecker checks what docs/reference/guarantees.md says about recalls and blocks of tokens, from the
// commands, the outcomes and the changes.
type recallChecker struct {
	acquires  map[commandID]Command
	results   map[commandID]Result // the last one of each acquire
	lastEvent map[SessionID]EventID
	origins   map[GrantID]GrantID // of a converted grant: the one that was acquired
	recalled  map[GrantID]Instant // by origin
	blocks    map[GrantID]Result  // the responses of grants that are still cached
	sizes     map[GrantID]Token   // of the blocks that checkTokens has yet to see
	names     map[Token]string    // of the tokens seen so far
	last      Token               // the highest that was issued
	reserved  Token               // the end of the last block
}

type commandID struct {
	session SessionID
	seq     Seq
}

func newRecallChecker() *recallChecker {
	return &recallChecker{
		acquires: map[commandID]Command{}, results: map[commandID]Result{}, lastEvent: map[SessionID]EventID{},
		origins: map[GrantID]GrantID{}, recalled: map[GrantID]Instant{}, blocks: map[GrantID]Result{},
		sizes: map[GrantID]Token{}, names: map[Token]string{},
	}
}

func (r *recallChecker) check(s *State, all []Command, out []Outcome) (err error) {
	for _, o := range out {
		id := commandID{o.Key.Session, o.Key.Seq}
		switch {
		case o.Kind == OutcomeResponse && all[o.Pos].Op == OpAcquire:
			r.acquires[id] = all[o.Pos]
			err = errors.Join(err, r.acquired(id, o.Result))
		case o.Kind == OutcomeResponse && all[o.Pos].Op == OpKeep && o.Result.Status == StatusOK:
			err = errors.Join(err, r.kept(o.Result))
		case o.Event > r.lastEvent[id.session]:
			r.lastEvent[id.session] = o.Event
			err = errors.Join(err, r.event(id, o.Kind, o.Result))
		}
	}
	return errors.Join(err, r.checkTokens(s.Changes()), checkTries(s))
}

func (r *recallChecker) acquired(id commandID, result Result) error {
	c := r.acquires[id]
	switch r.results[id] = result; {
	case result.Status == StatusDeadlock:
		if links, ok := DecodeLinks(result.Body); !ok {
			return fmt.Errorf("%v deadlocks, but the cycle is %v", id, links)
		}
	case result.Status != StatusOK:
	case c.Converts != 0:
		r.origins[result.Grant] = cmp.Or(r.origins[c.Converts], c.Converts)
	case c.Cache > 0 && result.Value > 0:
		r.blocks[result.Grant], r.sizes[result.Grant] = result, Token(result.Value)
		if result.Value < BlockMin || result.Value > uint64(c.Cache) {
			return fmt.Errorf("%v gets %d of %d tokens", id, result.Value, c.Cache)
		}
	}
	return nil
}

func (r *recallChecker) kept(result Result) error {
	if block, cached := r.blocks[result.Grant]; cached {
		if result.Token < block.Token || result.Token >= block.Token+Token(block.Value) {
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

func (r *recallChecker) event(id commandID, kind OutcomeKind, result Result) error {
	origin := cmp.Or(r.origins[result.Grant], result.Grant)
	at, recalled := r.recalled[origin]
	_, cached := r.blocks[result.Grant]
	switch {
	case kind == OutcomeGranted:
		return r.acquired(id, result)
	case kind == OutcomeRecall && (recalled || cached != (result.Until > 0)):
		return fmt.Errorf("grant %d is recalled until %d; before: %v, cached: %v", origin, result.Until, recalled, cached)
	case kind == OutcomeRecall:
		r.recalled[origin] = result.At
	case result.Status == StatusRecallTimeout && (!cached || !recalled || result.At < at.Add(RecallTimeout)):
		return fmt.Errorf("grant %d times out at %d; recalled at %d, cached: %v", origin, result.At, at, cached)
	}
	return nil
}

// checkTokens checks that every new token is above all earlier blocks. The keys of one etcd
// transaction share a token.
func (r *recallChecker) checkTokens(changes []Change) error {
	for _, c := range changes {
		name, known := r.names[c.Token]
		switch size := r.sizes[c.Grant]; {
		case c.Kind != ChangeGranted, known && size == 0 && (name == c.Name || name == ""):
		case c.Token <= r.reserved || c.Token < r.last || c.Token == r.last && c.Session != ReservedSession:
			return fmt.Errorf("grant %d gets token %d after %d, and a block up to %d", c.Grant, c.Token, r.last, r.reserved)
		case size > 0:
			r.names[c.Token], r.last, r.reserved = c.Name, c.Token+size-1, c.Token+size-1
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
			waits = waits || slices.ContainsFunc(w.specs, func(o LockSpec) bool { return o.Name == h.name || o.covers(h.name) })
		}
		for e := range s.tries.Ascend {
			waits = waits || (e.waiter.before(&w.request) || slices.ContainsFunc(w.specs, func(o LockSpec) bool {
				return o.covers(e.spec.Name) // it has passed the gate
			})) &&
				slices.ContainsFunc(w.specs, func(o LockSpec) bool {
					return o.Name == e.spec.Name || o.covers(e.spec.Name) || e.spec.covers(o.Name)
				})
		}
		if !waits {
			return fmt.Errorf("the try s%d#%d waits for nothing", w.sender, w.seq)
		}
	}
	return nil
}
