package redis

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A position is a process's entry in a name's queue in Redis. Only waiters for a single exclusive
// lock have one, and a process has at most one per lock; its other acquires wait locally. If the
// acquire that has it leaves without a grant, the next in its line inherits it.
//
// A release sets the key for the first waiter, with the next token, and publishes the handoff on
// that process's channel, lockd:released:PREFIXlockd:PROCESS. A contended lock therefore costs two
// requests per hold and is granted in FIFO order. Failures are handled as follows:
//
//   - The key has expired, after a crash or a MinHold: the next request for the name, usually a
//     waiter's poll, hands it off in the same way.
//   - The process has died: the message has no subscriber, so the next waiter gets the lock. A
//     Cluster server does not know all subscribers, so there the dead process keeps the lock until
//     the key expires, unless its position expired first.
//   - The acquire was abandoned, and has no heir: its process releases the lock immediately.
//   - The message is lost: the waiter polls within a second. Redis either confirms the handoff or
//     extends the position.
//   - The message arrives after its key has expired: Redis has since refused a request and returned
//     the last token. A message without a higher token is ignored.
//
// Readers, semaphores and multi-name acquires listen on lockd:released:KEY and add the field
// "others" to the queue. While that field exists there is no handoff: they and the first waiter are
// notified and compete, but a reader only if it has waited for longer: see acquire.asker. With
// Redlock, all waiters are notified and compete.
type position struct {
	id     string        // in Redis; "" means not queued
	since  time.Duration // before the last refused request; a key handed off later counts as set then
	drawn  time.Duration // a time before any token that the id can hold was drawn
	last   api.Token     // the highest token issued as of that refusal
	handed api.Token     // the token in the handoff message
	shown  ownerField    // of the last refused request; a handoff shows it
}

// handedOff reports whether the name was handed off after the last refusal. An older message refers
// to a key that has since expired.
func (p *position) handedOff() bool { return p.id != "" && p.handed > p.last }

// waitKindOf returns how an acquire waits. Redis can only hand off a single exclusive lock, so no
// other acquire has a position.
func (b *Backend) waitKindOf(c *api.Command) waitKind {
	switch {
	case c.Wait == 0:
		return waitsNever
	case len(b.masters) == 1 && len(c.Specs) == 1 && limitOf(&c.Specs[0]) < 0:
		return waitsInQueue
	}
	return waitsUnqueued
}

// identify returns a's position, or a new id that may get one. From now on the name can be handed
// off to a. b.mu is held.
func (b *Backend) identify(a *acquire) position {
	p := a.position
	if p.id == "" {
		p.id = fmt.Sprintf("%s%s:%d:%s:", mark, b.process, b.asked.Add(1), a.session.label)
		p.drawn = b.now()
	}
	if a.waiting == waitsInQueue {
		a.position, b.positions[p.id] = p, a
	}
	return p
}

// recordPosition records that Redis refused a request and queued a. b.mu is held.
func (b *Backend) recordPosition(a *acquire, id string, sent time.Duration, t *acquireReply) {
	shown := a.shown
	a = cmp.Or(b.positions[id], a) // its heir, if it has ended
	switch {
	case a.waiting != waitsInQueue:
	case a.isOver(): // it ended before the response, perhaps before the request
		b.clearPosition(a)
		b.releaseLater([]*localHold{{want: a.wants[0], id: id}})
	default:
		a.position.since, a.position.drawn, a.position.last = sent, sent, t.last
		a.position.shown = shown
		b.nameOf(a.wants[0].Name).queued = a
	}
}

// bequeath passes the position of a, which leaves without a grant, to the next waiter in its line.
// Under load, a line's first waiter is always about to time out. If each took the position with
// it, the process would never reach the head of the queue.
//
// The heir must be of the same session, because a handoff gives the key that session's TTL. It
// inherits a request in flight too, and cannot ask before the response: see name.asking. b.mu is
// held.
func (b *Backend) bequeath(a *acquire) {
	if a.position.id == "" {
		return
	}
	for e := a.line.Front(); e != nil; e = e.Next() {
		heir := e.Value.(*acquire)
		//fault:redis-heir-of-another-session heir.session != a.session -> false
		if heir.session != a.session || heir.position.id != "" || heir.entered != nil {
			continue
		}
		heir.position, a.position = a.position, position{}
		b.positions[heir.position.id] = heir
		b.names[a.wants[0].Name].queued = heir
		b.activate(heir)
		heir.wakeUp() // it might time out before its first poll, and the position would expire
		return
	}
}

// handToHeir handles a request of a that Redis has not refused, if a has since bequeathed its
// position. It reports whether the heir takes the key as a handoff. Otherwise the position ends,
// and the caller must release the key. b.mu is held.
func (b *Backend) handToHeir(a *acquire, id string, sent time.Duration, t *acquireReply) bool {
	heir := b.positions[id]
	if heir == nil || heir == a {
		return false
	}
	// If the heir asked again to show its own owner, or for yet another token, a chain of heirs
	// could keep the key forever.
	if len(t.tokens) == 0 || heir.shown != a.shown || t.redrawn && t.drawn < heir.began {
		//fault:redis-heir-keeps-released-key skip
		b.clearPosition(heir)
		return false
	}
	heir.position = position{
		id: id, since: sent, drawn: t.drawn, last: t.tokens[0] - 1, handed: t.tokens[0], shown: a.shown,
	}
	heir.wakeUp()
	return true
}

// clearPosition records that a is no longer queued. b.mu is held.
func (b *Backend) clearPosition(a *acquire) {
	a.position = position{}
	if n := b.names[a.wants[0].Name]; n != nil && n.queued == a {
		n.queued = nil
	}
}

// leaveQueue gives up a's position, if any, and any lock that was handed off to it. b.mu is held.
func (b *Backend) leaveQueue(a *acquire) {
	if id := a.position.id; id != "" {
		b.clearPosition(a)
		b.releaseLater([]*localHold{{want: a.wants[0], id: id, session: a.session}})
	}
}

// own returns the name of the channel on which this process receives handoffs.
func (b *Backend) own() string { return mark + b.process }

// onMessage wakes the waiters that may get a name now. An empty message is for all of the name's
// waiters.
func (b *Backend) onMessage(name, message string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case name != b.own():
		b.wake(name)
	case !b.accept(message): // earlier messages were missed, or this one does not parse
		for _, a := range b.positions {
			a.wakeUp()
		}
	}
}

// accept wakes an acquire to take the name that was handed off to it, or to compete for it if the
// token is 0. If the acquire was abandoned, the name is released immediately. It reports whether
// the message is a handoff to this process. b.mu is held.
func (b *Backend) accept(message string) bool {
	key, value, _ := strings.Cut(message, "\x00")
	id, token, parsed := parseExclusive(value)
	name, ours := strings.CutPrefix(key, b.masters[0].prefix)
	if !parsed || !ours || name == "" || !strings.HasPrefix(id, b.own()+":") {
		return false
	}
	a := b.positions[id]
	if a == nil {
		b.releaseLater([]*localHold{{want: api.LockSpec{Name: name, Kind: api.KindLock, Mode: api.Exclusive}, id: id}})
		b.flush()
		return true
	}
	if a.position.id == id { // otherwise it already holds the name
		a.position.handed = max(a.position.handed, token)
		a.wakeUp()
	}
	return true
}
