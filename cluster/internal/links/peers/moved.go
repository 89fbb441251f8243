package peers

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/transport"
)

// Moves: how a member gets another address.
//
// A member is bound to its address in the membership. Otherwise a copy of its data directory could
// run at another address, and the member would have two votes. So for a new address an operator
// must confirm that the process at the old one is gone for good (Config.Moved). The rules for a
// member that announces an address other than the one in the membership:
//
//   - M1. Without the confirmation it is refused and stops, unless its log has a later move to that
//     address than the checking node knows: then the move was confirmed before. A member at its
//     address in the membership is refused, too, if its own log has a later move away from there.
//   - M2. It is called back at the new address, to prove that it is the process that answers there.
//   - M3. The old address is called as well. If the member answers there too, as another process,
//     the confirmation was wrong, and it is refused.
//   - M4. Otherwise the checking node uses the new address from now on, until the membership has
//     another one. It closes all earlier streams of the member. A process that is still at the old
//     address is refused by M1 and stops.
//   - M5. The member asks the leader to commit its new address. The leader checks it by the same
//     rules first. If there is no leader, because all members have moved, they find each other by
//     Join and gossip, check each other, and elect a leader with the addresses that they then know.
//     The membership numbers the moves of a member, so that M1 can tell which is later.
//
// Why correct confirmations never lead to two leaders in one term: a leader needs the votes of a
// majority of the members, by id, and a move changes no id. Each vote comes from a stream on which
// the member has proved its id and its data directory, wherever it is (a stream to one member never
// counts as one to another: see member.Place). A data directory gives one vote in a term. If the
// confirmation is correct, only the process at the new address has that directory. So each member
// votes once in a term, as if it had not moved.
//
// What a wrong confirmation can cause: if the process at the old address is alive, but paused or
// cut off while M3 calls it, two processes have the vote of one member. Then there may be two
// majorities with only that member in common, two leaders in one term, and two holders of one lock.
// As soon as any node that knows of the move hears from the old process, that process stops.
type move struct {
	from string // its address in the membership when it was checked
	to   member.Place
}

// MoveState is what a member tells about its moves.
type MoveState struct {
	// Move is the number of the move to its present address, by its own log; 0 if there was none.
	Move uint64 `json:"move,omitempty"`
	// Moved is the operator's confirmation, for an address that is not in its log.
	Moved bool `json:"moved,omitempty"`
	// MovedBack is the confirmation for the address that is in its log: it has returned from a move
	// that was never committed, but that other nodes may have accepted.
	MovedBack bool `json:"again,omitempty"`
	// MovedAway is the number of the move away from its present address, by its own log; 0 if there
	// was none.
	MovedAway uint64 `json:"left,omitempty"`
}

// MovedAwayFrom tells whether a member has moved away from the place where it is known to be, by
// its own log, without a confirmation that it is back. Then it is a copy of a member that has
// moved. Nodes that were down during that move would not notice otherwise.
func (s MoveState) MovedAwayFrom(at member.Place) bool { return !s.Moved && s.MovedAway > at.Move }

// oldAddressTimeout is the usual Options.OldAddressTimeout. A host that is gone does not answer at all.
const oldAddressTimeout = time.Second

// AskOldAddress asks who is at an address that a member has left.
func (p *Peers) AskOldAddress(ctx context.Context, address string) (Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, p.OldAddressTimeout)
	defer cancel()
	return p.ask(ctx, address, Request{Kind: RequestWho})
}

// MoveState returns the state of this node.
func (p *Peers) MoveState() MoveState {
	own := p.Identity.Record().Ref
	switch at, known := p.Member(own.ID); {
	case !known || at.Ref != own:
		return MoveState{}
	case at.Address == p.Address:
		return MoveState{Move: at.Move, MovedBack: p.Moved}
	default: // the moves in its log do not confirm this address
		return MoveState{Moved: p.Moved, MovedAway: at.Move}
	}
}

// Locate returns where to find a member: at its address in the membership, unless it has moved
// since.
func (p *Peers) Locate(id string) (at member.Place, known bool) {
	at, known = p.Member(id)
	p.mu.Lock()
	defer p.mu.Unlock()
	if v, moved := p.moves[id]; moved {
		if known && v.to.Ref == at.Ref && v.from == at.Address && at.Move < v.to.Move {
			return v.to, true
		}
		delete(p.moves, id)
	}
	return at, known
}

// checkMove decides about a member that announces an address other than at.
func (p *Peers) checkMove(ctx context.Context, at member.Place, announced Report) Refusal {
	committed, _ := p.Member(announced.ID)
	if !announced.Moved && announced.Move <= at.Move && !(announced.MovedBack && committed.Address == announced.Address) {
		code := refusedMoved
		if announced.Move > 0 && announced.Move == at.Move {
			code = RefusedNow // two moves have the same number: one of the two logs will be corrected
		}
		return Refusal{code, fmt.Sprintf("knows the member %s at %s, not at %s: this runs on a copy of its data directory, "+
			"or it has moved. If what ran at %s is gone for good, start it with --moved here; with a DNS name as its address this is not needed",
			at.ID, at.Address, announced.Address, at.Address)}
	}
	var atNew, atOld Refusal
	var calls sync.WaitGroup
	calls.Go(func() { atNew = p.callBack(ctx, announced) })
	calls.Go(func() { atOld = p.checkOldAddress(ctx, at, announced) })
	calls.Wait()
	if atNew != (Refusal{}) {
		return atNew
	}
	if atOld != (Refusal{}) {
		return atOld
	}
	committed, _ = p.Member(announced.ID)
	to := member.Place{Ref: at.Ref, Move: max(at.Move, committed.Move+1, announced.Move), Address: announced.Address}
	p.mu.Lock()
	p.moves[announced.ID] = move{from: committed.Address, to: to}
	p.mu.Unlock()
	p.Logger.Warn("a member has moved", "member", announced.ID, "from", at.Address, "to", announced.Address)
	p.know(announced)
	p.closeOthers(announced)
	return Refusal{}
}

// closeOthers closes the streams with other processes of a member than the one that was accepted.
func (p *Peers) closeOthers(accepted Report) {
	if p.CloseStreams != nil {
		p.CloseStreams(accepted.Ref, fsm.Nonce(accepted.Boot))
	}
}

// know remembers the process of a peer that was accepted; before tells whether it was known.
func (p *Peers) know(announced Report) (before bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before = p.verified[announced.ID] == announced.process()
	if len(p.verified) >= rememberedMax {
		clear(p.verified)
	}
	p.verified[announced.ID] = announced.process()
	return before
}

// checkOldAddress is M3.
func (p *Peers) checkOldAddress(ctx context.Context, at member.Place, announced Report) Refusal {
	r, err := p.AskOldAddress(ctx, at.Address)
	if err != nil && ctx.Err() != nil { // the old address did not get its full time to respond
		return Refusal{RefusedNow, fmt.Sprintf("was interrupted while checking the old address %s", at.Address)}
	}
	if err == nil && r.From.Ref == announced.Ref && r.From.Boot != announced.Boot {
		return Refusal{refusedCopied, fmt.Sprintf("still finds the member %s at %s, which %s says it has left: one of the two runs on a copy "+
			"of the other's data directory. Stop one of them", announced.ID, at.Address, announced.Address)}
	}
	return Refusal{}
}

// callBack is M2, and is done once for every process: it checks that the process answers at the
// address that it announces.
//
// Only one answer is proof of a copy: that of another process with the same data directory. If another
// node answers, this one included, the address is a name that leads to the wrong place. Names do that
// for some seconds after a restart, so the refusal is not final.
func (p *Peers) callBack(ctx context.Context, announced Report) Refusal {
	p.mu.Lock()
	verified := p.verified[announced.ID] == announced.process()
	p.mu.Unlock()
	if verified {
		return Refusal{}
	}
	if err := member.ValidAddress(announced.Address, member.Dialable); err != nil {
		return Refusal{RefusedNow, fmt.Sprintf("does not call back %q: %v", announced.Address, err)}
	}
	r, err := p.Ask(ctx, announced.Address, Request{Kind: RequestWho})
	switch {
	case errors.Is(err, transport.ErrSelf), err == nil && r.From.Ref != announced.Ref:
		return Refusal{RefusedNow, fmt.Sprintf("finds another node at %s, which this one says is its address: "+
			"if that is a name, it leads to the wrong address, and the node is accepted once it is right", announced.Address)}
	case err == nil && r.From.Boot != announced.Boot:
		return Refusal{refusedCopied, fmt.Sprintf("finds another process at %s, which this one says is its address: "+
			"one of the two runs on a copy of the other's data directory or configuration", announced.Address)}
	case err != nil:
		return Refusal{RefusedNow, fmt.Sprintf("cannot reach %s, which this one says is its address: %v", announced.Address, err)}
	}
	return Refusal{}
}
