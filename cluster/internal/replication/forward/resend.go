package forward

import "time"

const (
	// resendAfter is how long a command waits for its answer before it is sent again. A change of the route
	// or a refusal does not wait for that, so only a client with too many costly commands is known to lose
	// some: the leader drops them. A duplicate is one more entry, and delays all commands behind it by an
	// fsync: so this is longer than several fsyncs of a slow disk.
	resendAfter = 4 * time.Second
	// resendDoublings is how often that time doubles, up to 16 s, so that a slow leader is not
	// flooded with repeats.
	resendDoublings = 2
)

// A resendReason is why commands are sent again.
type resendReason uint8

const (
	routeChanged      resendReason = iota // another leader, term or stream
	leaderRefused                         // the leader refused commands
	answerOverdue                         // no answer for too long; only such commands are sent again
	snapshotInstalled                     // a snapshot may have replaced the command's entry
	resendReasons
)

// Route returns where commands are sent now; nil if there is no leader.
func (p *PendingCommands) Route() Sender {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.route
}

// SetRoute changes where commands are sent (nil: there is no leader), and sends all unanswered
// commands there.
func (p *PendingCommands) SetRoute(to Sender) {
	p.mu.Lock()
	p.route = to
	p.mu.Unlock()
	if to != nil {
		p.resend(routeChanged)
	}
}

// resend sends unanswered commands again: all of them, or for answerOverdue those that have waited
// too long. It returns how many. Repeats do no harm.
func (p *PendingCommands) resend(why resendReason) int {
	again, to := p.dueForResend(why)
	for _, w := range again {
		if !to.Put(w.op, w.session, w.raw) {
			p.noteRefused(w)
		}
	}
	return len(again)
}

// noteRefused moves a command to the head of the ring, so that the next check sends it again.
func (p *PendingCommands) noteRefused(w *pending) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w.next == nil {
		return // it is answered
	}
	p.unlink(w)
	w.refused = true
	first := p.head.next
	first.prev, w.next, w.prev, p.head.next = w, first, &p.head, w
}

// noteAnswer is called for each answer. mu is held.
func (p *PendingCommands) noteAnswer(to *pending) {
	p.lastAnswer = p.now()
	p.answerTook = p.lastAnswer - to.sentAt
}

func (p *PendingCommands) dueForResend(why resendReason) ([]*pending, Sender) {
	p.mu.Lock()
	defer p.mu.Unlock()
	to := p.route
	if to == nil {
		return nil, nil
	}
	now := p.now()
	var again []*pending
	for w := p.head.next; w != &p.head; w = w.next {
		if why == answerOverdue && w.sent && !w.refused {
			if now-w.sentAt < resendAfter {
				break // the rest were sent later
			}
			// Each copy is written to the log, which makes a slow disk slower. So what took a while is expected to take as long again.
			timeout := max(resendAfter<<w.resends, min(2*p.answerTook, resendAfter<<resendDoublings))
			if now-p.lastAnswer < resendAfter {
				timeout *= 2 // others get answers: the leader is probably slow and has not lost it
			}
			if now-w.sentAt < timeout {
				continue
			}
		}
		again = append(again, w)
	}
	for _, w := range again {
		if w.sent {
			w.resends = min(w.resends+1, resendDoublings)
			p.resent[why]++
		}
		w.sent, w.sentAt = true, now
		w.refused = false
		p.unlink(w)
		p.link(w)
	}
	return again, to
}
