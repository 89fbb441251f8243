package forward

import (
	"fmt"
	"maps"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
)

// A pending command gets its response in one of three ways, whichever comes first: the leader
// returns the outcome, this node applies the entry, or (except for acquires) a snapshot replaces
// the entry.

// A leaderResponse is a response from the leader that has been delivered. It is kept until this
// node applies the entry and compares the results.
type leaderResponse struct {
	result api.Result
	at     api.Index // the entry with the command
	pos    int       // the command's position in it
	sum    uint32
}

// fromLeader handles outcomes that the leader returned. tags identify each outcome's command and
// entry. Without this path, a follower's slow disk would delay its clients.
func (p *PendingCommands) fromLeader(outcomes []api.Outcome, tags []tag, out *pending.Responses) {
	now := p.now()
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range outcomes {
		o, at := &outcomes[i], tags[i].at
		w := p.table.Get(o.Key)
		if o.Kind != api.OutcomeResponse || w == nil || w.State.sum != tags[i].sum {
			continue
		}
		if at > 0 && at <= max(w.State.after, p.applied) {
			continue // the response to an earlier attempt, which has already been delivered
		}
		p.noteResponse(w, now)
		p.respondedAt = max(p.respondedAt, at)
		if w.State.view != nil {
			w.State.inLog = true
			continue
		}
		if at > 0 { // otherwise it never entered the log, and no apply will follow
			p.unverified[o.Key] = leaderResponse{o.Result, at, o.Pos, w.State.sum}
		}
		p.table.Complete(w, &o.Result, nil, out)
	}
}

// RespondedAt returns the latest entry whose outcome may have been delivered before this node
// applied it, or 0.
func (p *PendingCommands) RespondedAt() api.Index {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.respondedAt
}

// Applied implements machine.Callers. It collects the responses from an entry that this node has
// applied, for Respond to deliver. sum returns the checksum of the command at a position in the
// entry, and view returns the state after the entry, for reads.
//
// It fails if the leader returned a different result for the same position in the same entry. Only
// those can be compared: duplicates of a command may be in several entries, or several times in
// one, with different results.
func (p *PendingCommands) Applied(
	at api.Index, outcomes []api.Outcome, sum func(int) uint32, view func() *fsm.View,
) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.applied = at
	if p.size() == 0 {
		return nil
	}
	now := p.now()
	var frozen *fsm.View
	for i := range outcomes {
		o := &outcomes[i]
		if o.Kind != api.OutcomeResponse {
			continue
		}
		w := p.table.Get(o.Key)
		if w == nil {
			if err := p.verify(at, o, sum); err != nil {
				return err
			}
			continue
		}
		if at <= w.State.after || w.State.sum != sum(o.Pos) {
			continue // an earlier attempt, or another command with the same key
		}
		if w.State.view != nil {
			if frozen == nil {
				frozen = view()
			}
			*w.State.view = frozen
		}
		p.noteResponse(w, now)
		p.table.Complete(w, &o.Result, nil, &p.found)
	}
	return nil
}

// verify compares a local outcome with the leader's response, if there was one.
func (p *PendingCommands) verify(at api.Index, o *api.Outcome, sum func(int) uint32) error {
	leader, ok := p.unverified[o.Key]
	if !ok || leader.at != at || leader.pos != o.Pos || leader.sum != sum(o.Pos) {
		return nil
	}
	local := o.Result
	local.DropBlocker()
	leader.result.DropBlocker()
	if leader.result != local {
		return fmt.Errorf("the leader's response to %v was %+v, but the local one is %+v", o.Key, leader.result, local)
	}
	delete(p.unverified, o.Key)
	return nil
}

// Restored implements machine.Callers. This node never applies the entries that an installed
// snapshot replaces, so Restored looks up the responses in the new state. Commands that it does not
// find stay pending and are resent.
//
// Acquires always stay pending. Their sender assumes that the session was renewed at the time in
// the response. That holds for a response from the log, because every command in an entry renews
// its session, even a duplicate. It does not hold for a response from the state: the wait may have
// ended long after the last renewal. (Acquires by value never wait, but are not distinguished
// here.)
func (p *PendingCommands) Restored(at api.Index, lookup func(api.Key) (api.Outcome, fsm.Found)) {
	p.fromSnapshot(at, lookup)
	p.resend(snapshotInstalled)
}

func (p *PendingCommands) fromSnapshot(at api.Index, lookup func(api.Key) (api.Outcome, fsm.Found)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.applied = at
	maps.DeleteFunc(p.unverified, func(_ api.Key, r leaderResponse) bool { return r.at <= at })
	for w := range p.table.All() {
		switch {
		case w.State.view != nil:
			w.State.inLog = false // the snapshot may have replaced its entry, so read again
		case w.Op == api.OpAcquire:
		default:
			if o, found := lookup(w.Key); found != fsm.NotFound {
				p.table.Complete(w, &o.Result, nil, &p.found)
			}
		}
	}
}

// Respond implements machine.Callers. It delivers the responses that Applied or Restored collected.
// If the node has failed, its state cannot be trusted and they all become ErrUnknown.
func (p *PendingCommands) Respond(failed error) {
	if failed != nil {
		p.found.Fail(OutcomeUnknown(failed))
	}
	p.found.Deliver()
}
