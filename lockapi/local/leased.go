//go:build linux || darwin

package local

import "github.com/lockd-io/lockd/fsm/api"

// A process that serves clients in other processes has leased sessions: see package leased. Its
// records say so (writer.leased), and the log's session owners keep that across snapshots.
//
// Invariant: a leased session ends only when its client closes it, or its TTL has passed.
//
// The state machine expires it in the first entry after its deadline, whichever process appends
// that. A waiting process appends one at each deadline (activity), and any other request is one.
// A reboot also ends the session, but its client as well. Deleting the directory ends it early: a
// client that has lost its process too then notices only when its lease runs out.

// noteOwner records which process uses a session, after its command has succeeded. A leased session
// follows its client to another process, which must be woken for its events.
func (h sessionOwners) noteOwner(op api.Op, id api.SessionID, by writer) {
	//fault:leased-session-stays-behind by.leased() -> false
	if op == api.OpOpen || op == api.OpAttach && by.leased() && h[id].leased() {
		h[id] = by
	}
}

// departure returns the command that a session needs once its process has gone, or false if there
// is none. A leased session keeps its locks. As on a cluster, its waiters get no more until its
// client returns.
func (r *replica) departure(id api.SessionID) (api.Command, bool) {
	//fault:leased-session-ends-with-process false
	if r.owners[id].leased() {
		return r.state.DisconnectCommand(id)
	}
	return r.state.CloseCommand(id)
}

// disconnectOwn reports this process's departure, if its sessions are leased. Otherwise a release
// could grant a lock to one of them before any other process has checked. It gives up rather than
// wait for the order lock: the lock is then idle for at most the session's TTL.
func (b *Backend) disconnectOwn() {
	if !b.leased {
		return
	}
	var own []*call
	b.mu.Lock()
	for id, owner := range b.replica.owners {
		if b.err != nil || owner != b.control.me || len(own) == closedMax {
			continue
		}
		if c, needed := b.replica.departure(id); needed {
			own = append(own, newCall(&c))
		}
	}
	b.mu.Unlock()
	if len(own) > 0 && b.control.tryLock() {
		_, _ = b.commit(own)
	}
}
