package etcd

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// An acquire tracks a local OpAcquire until it no longer waits or holds anything.
type acquire struct {
	session  *session
	command  api.Command
	keys     []*queueKey // one per spec; none if its owner already held all the names
	accepted bool        // the state machine has granted or queued it

	rejoining bool // see Backend.rejoin
}

// An acquireID identifies an acquire.
type acquireID struct {
	session api.SessionID
	seq     api.Seq
}

// A holdID identifies a local hold. grant is set only for semaphores.
type holdID struct {
	session api.SessionID
	owner   string
	name    string
	grant   api.GrantID
}

// heldKeys are the queue keys of a local hold, which keeps them until its last grant ends.
type heldKeys struct {
	mode   api.Mode
	grants int
	keys   []*queueKey
}

// follow updates the local holders and waiters after an entry; flush then releases the ended ones
// in etcd. a is the entry's acquire, or nil. b.mu is held.
func (b *Backend) follow(a *acquire) {
	next, names := a, 0 // the acquire whose grants come next, and how many have come
	var left []api.WaiterID
	for _, c := range b.machine.State.Changes() {
		if c.Session == b.machine.Own() {
			continue
		}
		switch c.Kind {
		case api.ChangeQueued:
			b.accept(a)
			b.waits[c.Turn] = a
			b.queue(a, c.Name)
		case api.ChangeLeft:
			w := b.waits[c.Turn]
			left = append(left, c.Turn)
			b.unqueue(w, w.keyFor(c.Name))
			if c.Reason == api.StatusOK {
				next, names = w, 0
				continue
			}
			b.abandon(w.keyFor(c.Name))
			b.withdrawn.Add(w.session.id, w.command.Seq)
			delete(b.acquires, w.id())
		case api.ChangeGranted:
			b.accept(next)
			b.enter(next, &c)
			names++
			if names == len(next.command.Specs) {
				next, names = a, 0
			}
		case api.ChangeEnded:
			b.leave(&c)
		case api.ChangeExtended, api.ChangeLine, api.ChangeMessage, api.ChangeStored:
			// The holders and waiters stay the same.
		}
	}
	for _, turn := range left {
		delete(b.waits, turn)
	}
}

func (b *Backend) accept(a *acquire) {
	a.accepted = true
	b.acquires[a.id()] = a
}

func (a *acquire) id() acquireID { return acquireID{a.session.id, a.command.Seq} }

func (a *acquire) keyFor(name string) *queueKey {
	return a.keys[slices.IndexFunc(a.keys, func(p *queueKey) bool { return p.name == name })]
}

func changedHold(c *api.Change) holdID {
	h := holdID{session: c.Session, owner: c.Owner, name: c.Name}
	if c.Mode == api.Counted {
		h.grant = c.Grant
	}
	return h
}

// enter records a grant.
func (b *Backend) enter(a *acquire, c *api.Change) {
	of := changedHold(c)
	h := b.holds[of]
	if h == nil {
		h = &heldKeys{mode: c.Mode}
		b.holds[of] = h
		b.track(a.keyFor(c.Name), c.Token)
		n := b.nameOf(c.Name)
		n.holds++
		n.permits += int64(c.Permits)
	}
	h.grants++
	if len(a.keys) > 0 {
		p := a.keyFor(c.Name)
		p.granted = c.Index
		h.keys = append(h.keys, p)
	}
	b.grants[c.Grant] = a
}

// leave records the end of a grant.
func (b *Backend) leave(c *api.Change) {
	if a := b.grants[c.Grant]; a != nil {
		delete(b.acquires, a.id())
		delete(b.grants, c.Grant)
	}
	of := changedHold(c)
	h := b.holds[of]
	h.grants--
	if h.grants > 0 {
		return
	}
	delete(b.holds, of)
	b.provisional.end(c.Token)
	b.abandon(h.keys...)
	n := b.nameOf(c.Name)
	n.holds--
	n.permits -= int64(c.Permits)
	n.wake()
}

// reenters reports whether the owner already holds all of a command's names, so that etcd need not
// be involved.
func (b *Backend) reenters(c *api.Command) bool {
	return !slices.ContainsFunc(c.Specs, func(w api.LockSpec) bool {
		return w.Kind != api.KindLock || b.holds[holdID{session: c.Session, owner: c.Owner, name: w.Name}] == nil
	})
}
