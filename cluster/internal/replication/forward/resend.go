package forward

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
)

const (
	// resendAfter is how long a command waits for its response before it is resent. A route change
	// or a refusal resends immediately, so the only known cause is the leader dropping commands
	// from a client that sends too many costly ones. A duplicate adds an entry and delays later
	// commands by an fsync, so this is longer than several fsyncs on a slow disk.
	resendAfter = 4 * time.Second
	// resendDoublings is how many times that timeout doubles, up to 16 s, so that a slow leader is
	// not flooded with retries.
	resendDoublings = 2
)

// A resendReason says why commands are resent.
type resendReason uint8

const (
	routeChanged      resendReason = iota // a new leader, term or stream
	leaderRefused                         // the leader refused commands
	responseOverdue                       // timeout; only the overdue commands are resent
	snapshotInstalled                     // a snapshot may have replaced the command's entry
	resendReasons
)

// Route returns where commands are sent, or nil if there is no leader.
func (p *PendingCommands) Route() Sender {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.route
}

// SetRoute changes where commands are sent and resends all pending commands there. nil means that
// there is no leader.
func (p *PendingCommands) SetRoute(to Sender) {
	p.mu.Lock()
	p.route = to
	p.mu.Unlock()
	if to != nil {
		p.resend(routeChanged)
	}
}

// resend resends all pending commands or, for responseOverdue, those that have waited too long. It
// returns how many. Duplicates are harmless.
func (p *PendingCommands) resend(why resendReason) int {
	var withdrawn pending.Responses
	defer withdrawn.Deliver()
	due, to := p.dueForResend(why, &withdrawn)
	for _, c := range due {
		if !to.Put(c.op, c.session, c.raw) {
			p.noteRefused(c.key)
		}
	}
	return len(due)
}

// noteRefused moves a command to the front, so that the next check resends it.
func (p *PendingCommands) noteRefused(k api.Key) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w := p.table.Get(k); w != nil {
		w.State.refused = true
		p.table.MoveToFront(w)
	}
}

// noteResponse is called for each response. mu is held.
func (p *PendingCommands) noteResponse(to *command, now time.Duration) {
	p.lastResponse, p.lastLatency = now, now-to.State.sentAt
}

// A dueCommand is a copy of a command, to be resent without holding mu.
type dueCommand struct {
	key     api.Key
	op      api.Op
	session api.SessionID
	raw     []byte
}

func (p *PendingCommands) dueForResend(why resendReason, withdrawn *pending.Responses) (due []dueCommand, to Sender) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.route == nil {
		return nil, nil
	}
	now := p.now()
	for w := range p.table.All() {
		s := &w.State
		if s.inLog {
			continue
		}
		if why == responseOverdue && s.sent && !s.refused {
			if now-s.sentAt < resendAfter {
				break // the rest were sent later
			}
			if now-s.sentAt < p.timeout(s, now) {
				continue
			}
		}
		//fault:request-outlives-caller false
		if !isWanted(w) {
			p.giveUp(w, why, withdrawn)
			continue
		}
		due = append(due, dueCommand{w.Key, w.Op, s.session, w.Bytes()})
	}
	for _, c := range due {
		w := p.table.Get(c.key)
		if w.State.sent {
			w.State.resends = min(w.State.resends+1, resendDoublings)
			p.resent[why]++
		}
		w.State.sent = true
		w.State.sentAt = now
		w.State.refused = false
		p.table.MoveToBack(w)
	}
	return due, p.route
}

// isWanted reports whether a command that has waited may be sent.
func isWanted(w *command) bool {
	stage := caller.Unsent
	if w.State.sent {
		stage = caller.Sent
	}
	return w.State.caller == nil || w.State.caller.Wants(w.Op, stage)
}

// giveUp fails a command that must not be sent, unless the leader is probably just slow to respond
// to it. mu is held.
func (p *PendingCommands) giveUp(w *command, why resendReason, out *pending.Responses) {
	switch {
	case !w.State.sent:
		p.table.Complete(w, &api.Result{}, NeverSent(caller.ErrGone), out)
	case why != responseOverdue || w.State.refused:
		p.table.Complete(w, &api.Result{}, OutcomeUnknown(caller.ErrGone), out)
	}
}

// timeout returns how long a command may wait before it is resent. Each duplicate is written to the
// log, which makes a slow disk slower, so the timeout adapts to the last response.
func (p *PendingCommands) timeout(s *commandState, now time.Duration) time.Duration {
	timeout := max(resendAfter<<s.resends, min(2*p.lastLatency, resendAfter<<resendDoublings))
	if now-p.lastResponse < resendAfter {
		timeout *= 2 // other commands get responses, so the leader is probably just slow
	}
	return timeout
}
