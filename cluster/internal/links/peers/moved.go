package peers

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport"
)

// A move is a change of a member's address.
//
// A member is bound to its address in the configuration. Otherwise a copy of its data directory
// could run at another address, and the member would have two votes. A new address therefore
// requires an operator to confirm that the process at the old one has permanently stopped
// (Config.Moved). When a member announces an address that differs from the configured one:
//
//   - M1. Without the confirmation it is refused and stops, unless its log has a move to that
//     address that is newer than any the checking node knows: that move was already confirmed. A
//     member at its configured address is also refused if its own log has a later move away from
//     there.
//   - M2. The checking node dials the new address to verify that the same process responds there.
//   - M3. It also dials the old address. If the member responds there as a different process, the
//     confirmation was wrong, and the member is refused.
//   - M4. Otherwise the checking node uses the new address until the configured address changes,
//     and closes the member's earlier streams. A process that still runs at the old address is
//     refused by M1 and stops.
//   - M5. The member asks the leader to commit its new address, and the leader first applies the
//     same checks. If there is no leader because all members have moved, they discover each other
//     through Join and gossip, check each other, and elect a leader using the new addresses. The
//     configuration numbers each member's moves, so that M1 can order them.
//
// # Safety
//
// Invariant: a member votes once per term, however it moves.
//
// Assumptions:
//
//   - A vote counts for the ID and data directory that its stream has proved, whatever the address.
//     Enforced by [Peers.Check] and [member.ServerAddress].
//   - A directory runs at a new address only with a confirmation. Enforced by [Peers.checkMove].
//   - --moved confirms only the address that it names. Enforced by checkMoved in cmd/lockd. A
//     program that sets Config.Moved, as a fleet does, confirms any address.
//   - The old process has stopped: M3 misses one that is paused or partitioned. Left to the user:
//     "`--moved` and `--bootstrap-alone` are assertions by the operator" in
//     docs/reference/conditions.md.
type move struct {
	from string // the configured address at the time of the check
	to   member.ServerAddress
}

// MoveState is what a member reports about its moves.
type MoveState struct {
	// Move is the number of the move to the member's current address according to its own log, or 0
	// if there was none.
	Move uint64 `json:"move,omitempty"`
	// Moved is the operator's confirmation of an address that is not in the member's log.
	Moved bool `json:"moved,omitempty"`
	// MovedBack is the operator's confirmation of the address in the member's log: it has returned
	// from a move that was never committed, but that other nodes might have accepted.
	MovedBack bool `json:"moved_back,omitempty"`
	// MovedAway is the number of the move away from the member's current address according to its
	// own log, or 0 if there was none.
	MovedAway uint64 `json:"moved_away,omitempty"`
}

// MovedAwayFrom reports whether the member's own log shows that it has left its known address, with
// no confirmation that it has returned. It is then a copy of a member that has moved. Nodes that
// were down during the move have no other way to detect this.
func (s MoveState) MovedAwayFrom(at member.ServerAddress) bool {
	return !s.Moved && s.MovedAway > at.Move
}

// AskOldAddress identifies the node, if any, at a member's former address.
func (p *Peers) AskOldAddress(ctx context.Context, address string) (Reply, error) {
	p.Names.Await(ctx, address) // a slow lookup is no evidence that the old process has stopped
	ctx, cancel := context.WithTimeout(ctx, p.OldAddressTimeout)
	defer cancel()
	return p.ask(ctx, address, Request{Kind: RequestIdentify})
}

// MoveState returns this node's move state.
func (p *Peers) MoveState() MoveState {
	own := p.Identity.Record().Ref
	switch at, known := p.configured(own.ID); {
	case !known || at.Ref != own:
		return MoveState{}
	case at.Address == p.Address:
		return MoveState{Move: at.Move, MovedBack: p.Moved}
	default: // the moves in its log do not confirm this address
		return MoveState{Moved: p.Moved, MovedAway: at.Move}
	}
}

// Misplaced reports whether this node's address differs from the one in the configuration, without
// the operator's confirmation. It might be running on a copy of a member's data directory.
func (p *Peers) Misplaced() bool {
	own := p.Identity.Record().Ref
	at, known := p.configured(own.ID)
	return !p.Moved && known && at.Ref == own && at.Address != p.Address
}

// configured returns a member's address in Raft's latest configuration.
func (p *Peers) configured(id string) (at member.ServerAddress, known bool) {
	m, known := p.Members.Member(id)
	return m.ServerAddress, known
}

// Locate returns a member's current address: the configured one, unless the member has since moved.
func (p *Peers) Locate(id string) (at member.ServerAddress, known bool) {
	at, known = p.configured(id)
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

// MemberAddresses returns the current addresses of the other members.
func (p *Peers) MemberAddresses() (all []string) {
	own := p.Identity.Record().ID
	for _, node := range p.Members.Members() {
		if node.ID != own {
			at, _ := p.Locate(node.ID)
			all = append(all, at.Address)
		}
	}
	return all
}

// checkMove decides whether to accept a member that announces an address other than at.
func (p *Peers) checkMove(ctx context.Context, at member.ServerAddress, announced NodeReport) Refusal {
	committed, _ := p.configured(announced.ID)
	if !announced.Moved && announced.Move <= at.Move && !(announced.MovedBack && committed.Address == announced.Address) {
		code := refusedMoved
		if announced.Move > 0 && announced.Move == at.Move {
			code = RefusedUnavailable // two moves have the same number: one of the two logs will be corrected
		}
		return Refusal{code,
			fmt.Sprintf("knows the member %s at %s, not at %s: this node has moved, or runs on a copy of its data directory. "+
				"If the process at %s has permanently stopped, restart this node with --moved %s; "+
				"a node whose address is a DNS name does not need this",
				at.ID, at.Address, announced.Address, at.Address, announced.Address)}
	}
	var atNew, atOld Refusal
	var calls sync.WaitGroup
	calls.Go(func() { atNew = p.dialBack(ctx, announced) })
	calls.Go(func() { atOld = p.checkOldAddress(ctx, at, announced) })
	calls.Wait()
	if atNew != (Refusal{}) {
		return atNew
	}
	if atOld != (Refusal{}) {
		return atOld
	}
	committed, _ = p.configured(announced.ID)
	to := member.ServerAddress{
		Ref: at.Ref, Move: max(at.Move, committed.Move+1, announced.Move), Address: announced.Address,
	}
	p.mu.Lock()
	// Each of the member's streams is checked, and the checks can overlap.
	isNew := p.moves[announced.ID].to.Address != to.Address && committed.Address != to.Address
	p.moves[announced.ID] = move{from: committed.Address, to: to}
	for cancel, address := range p.dials {
		if address == at.Address {
			(*cancel)()
		}
	}
	p.mu.Unlock()
	if isNew {
		p.Logger.Info("a member has moved", "member", announced.ID, "from", at.Address, "to", announced.Address)
	}
	p.rememberPeer(announced)
	p.closeOthers(announced)
	return Refusal{}
}

// cancelOnMove ends a dial when a member turns out to have left its address. Otherwise Raft would
// try the new address only after the old one has timed out.
func (p *Peers) cancelOnMove(address string, cancel context.CancelFunc) (stop func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dials[&cancel] = address
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.dials, &cancel)
	}
}

// closeOthers closes the streams to all of a member's processes except the accepted one.
func (p *Peers) closeOthers(accepted NodeReport) {
	if p.CloseStreams != nil {
		p.CloseStreams(accepted.Ref, api.Nonce(accepted.Boot))
	}
}

// rememberPeer records an accepted peer's process, and reports whether it was already known.
func (p *Peers) rememberPeer(announced NodeReport) (before bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before = p.verified[announced.ID] == announced.process()
	if len(p.verified) >= rememberedMax {
		clear(p.verified)
	}
	p.verified[announced.ID] = announced.process()
	return before
}

// checkOldAddress implements M3.
func (p *Peers) checkOldAddress(ctx context.Context, at member.ServerAddress, announced NodeReport) Refusal {
	r, err := p.AskOldAddress(ctx, at.Address)
	if err != nil && ctx.Err() != nil { // the old address did not get its full time to respond
		return Refusal{RefusedUnavailable, fmt.Sprintf("was interrupted while checking the old address %s", at.Address)}
	}
	if err == nil && r.From.Ref == announced.Ref && r.From.Boot != announced.Boot {
		return Refusal{refusedDuplicate,
			fmt.Sprintf("still finds the member %s at %s, which %s claims to have left: one of the two runs on a copy "+
				"of the other's data directory. Stop one of them", announced.ID, at.Address, announced.Address)}
	}
	return Refusal{}
}

// dialBack implements M2: once per process, it verifies that the process responds at the address
// that it announces.
//
// Only a response from another process with the same data directory proves that there is a copy. If
// a different node responds, even this one, the address is a DNS name that resolves to the wrong
// host. That is common for a few seconds after a restart, so the refusal is not final.
func (p *Peers) dialBack(ctx context.Context, announced NodeReport) Refusal {
	p.mu.Lock()
	verified := p.verified[announced.ID] == announced.process()
	p.mu.Unlock()
	if verified {
		return Refusal{}
	}
	if err := member.ValidAddress(announced.Address, member.Dialable); err != nil {
		return Refusal{RefusedUnavailable, fmt.Sprintf("cannot dial back %q: %v", announced.Address, err)}
	}
	r, err := p.Ask(ctx, announced.Address, Request{Kind: RequestIdentify})
	switch {
	case errors.Is(err, transport.ErrSelf), err == nil && r.From.Ref != announced.Ref:
		return Refusal{RefusedUnavailable, fmt.Sprintf("finds another node at %s, the advertised address of node %s: "+
			"if that is a DNS name, the node will be accepted once it resolves correctly", announced.Address, announced.ID)}
	case err == nil && r.From.Boot != announced.Boot:
		return Refusal{refusedDuplicate, fmt.Sprintf("finds another process at %s, the advertised address of node %s: "+
			"one of the two runs on a copy of the other's data directory or configuration", announced.Address, announced.ID)}
	case err != nil:
		return Refusal{RefusedUnavailable, fmt.Sprintf("cannot reach %s, the advertised address of node %s: %v",
			announced.Address, announced.ID, err)}
	}
	return Refusal{}
}
