//go:build linux || darwin

package local

import (
	"cmp"

	"github.com/lockd-io/lockd/fsm/api"
)

// A paused holder keeps its locks, but a paused waiter must not be given one for good: it has begun
// no work. So a process collects its grants, and any other reclaims a grant that has gone
// uncollected for the TTL. The session and its other locks stay, and the acquire queues again.
//
// Invariant: a grant is never both delivered and reclaimed.
//
// The order lock decides between the two. A process delivers another's entry's events only after it
// has applied every record and has noted that in its slot, both under that lock. It notes its own
// entries before it publishes them (replica.append). A reclaim is decided and appended under that
// lock too. So either it sees the note, or the process sees the reclaim.

// noteTTL records the TTL that the client of a new session wants. A process with several has the
// longest.
func (c *control) noteTTL(open *api.Command) {
	raise(&c.slots[c.slot].ttl, uint64(cmp.Or(open.Wait, open.TTL)))
}

// noteCollected protects this process's grants up to an entry. The order lock is held.
func (c *control) noteCollected(at api.Index) { c.slots[c.slot].collected.Store(uint64(at)) }

// deliverLater keeps an event from another process's entry for collect. mu is held.
func (b *Backend) deliverLater(o *api.Outcome) {
	//fault:grant-delivered-uncollected true
	if b.replica.owners[o.Key.Session] != b.control.me {
		b.readers.Deliver(o)
		return
	}
	b.uncollected = append(b.uncollected, *o)
}

// collect delivers the events that deliverLater has kept. mu and the order lock are held, and every
// record is applied.
func (b *Backend) collect() {
	if len(b.uncollected) == 0 {
		return
	}
	state := b.replica.state
	//fault:collected-grant-reclaimed skip
	b.control.noteCollected(state.Applied())
	for i := range b.uncollected {
		o := &b.uncollected[i]
		//fault:reclaimed-grant-delivered false
		if current, found := state.EventResult(o.Key.Session, o.Event); found {
			o.Result = current
		}
		b.readers.Deliver(o)
	}
	b.uncollected = b.uncollected[:0]
}

// reclaim returns the command that takes back a live process's oldest overdue grant in a session,
// or false if there is none. A leased session expires instead. mu is held. The command is valid
// only while the order lock is held too.
func (b *Backend) reclaim(id api.SessionID, owner writer) (api.Command, bool) {
	slot := &b.control.slots[owner.slot()]
	seq, granted, found := b.replica.state.GrantedAfter(id, api.Index(slot.collected.Load()))
	if !found || owner.leased() || b.control.machineTime().Sub(granted) < api.Duration(slot.ttl.Load()) ||
		slot.generation.Load() != owner.generation() { // last: the other words might be a successor's
		return api.Command{}, false
	}
	return api.Command{Op: api.OpReclaim, Nonce: api.Nonce{Hi: uint64(id), Lo: uint64(seq)}, For: id, Target: seq}, true
}
