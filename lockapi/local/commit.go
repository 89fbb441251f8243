//go:build linux || darwin

package local

import (
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	// deletedCheck bounds how long a process keeps using a deleted directory.
	deletedCheck = api.Second
	// closedMax bounds the dead processes' sessions that one entry closes.
	closedMax = 1024
)

// commit appends the calls as one entry and applies it. The caller holds the order lock, and commit
// releases it. The calls also receive the error. left are the trailing calls that exceeded the
// entry's cost limit (fsm.State.Ran) and must be committed again.
func (b *Backend) commit(batch []*call) (left []*call, err error) {
	b.mu.Lock()
	err = b.advance()
	if b.planned == never || b.replica.state.Now().Sub(b.checked) >= deletedCheck {
		b.checkDeleted() // after a pause, watchDirectory might not have run yet
	}
	if err == nil {
		err = b.err
	}
	before, dead := b.replica.at, []*call(nil)
	if err == nil {
		dead = b.deadUsers(batch)
		if dead != nil {
			batch = append(dead, batch...)
		}
		b.wakeLosers(batch)
		if err = b.replica.append(batch); err != nil {
			err = fmt.Errorf("local: %w: %w", backend.ErrUnavailable, err)
		}
	}
	b.control.unlock()
	if err == nil {
		b.calls = batch
		if broken := b.replica.applyOwn(); broken != nil {
			b.stop(broken)
			err = fmt.Errorf("%w: %w", backend.ErrUnknown, b.err)
		}
		b.calls = nil
		if ran := b.replica.state.Ran(); err == nil && ran < len(batch) {
			batch, left = batch[:ran], batch[max(ran, len(dead)):] // dead sessions will be found again
		}
		b.compactIfDue(before)
	}
	b.wakeOthers()
	b.replan(batch)
	b.mu.Unlock()
	complete(batch, err)
	return left, err
}

// deadUsers returns calls that close the sessions of dead processes. They are needed if the batch
// contains a read, a tick or a TryAcquire, whose result depends on what is held right now.
func (b *Backend) deadUsers(batch []*call) []*call {
	var names []string
	for _, a := range batch {
		switch {
		case a.op == api.OpRead, a.ticks: // any process can have claimed the slot, under any lock
			return b.deadSessions(b.allSessions())
		case a.op == api.OpAcquire && a.wait == 0:
			for _, w := range a.wants {
				names = append(names, w.Name)
			}
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	var users []api.SessionID
	for _, name := range slices.Compact(names) {
		users = append(users, b.replica.state.Users(name)...)
	}
	if len(users) == 0 {
		return nil
	}
	slices.Sort(users)
	return b.deadSessions(slices.Compact(users))
}

func (b *Backend) allSessions() (all []api.SessionID) {
	for id := range b.replica.owners {
		all = append(all, id)
	}
	return all
}

// deadSessions returns calls that close the given sessions if their processes are dead, or
// disconnect them if they are leased. A paused process counts as dead for a grant that it has not
// collected in time.
func (b *Backend) deadSessions(ids []api.SessionID) (all []*call) {
	dead := make(map[writer]bool)
	for _, id := range ids {
		owner, known := b.replica.owners[id]
		if !known || owner == b.control.me {
			continue
		}
		if _, asked := dead[owner]; !asked {
			dead[owner] = b.control.dead(owner)
		}
		if len(all) == closedMax {
			break
		}
		if !dead[owner] {
			if c, overdue := b.reclaim(id, owner); overdue {
				all = append(all, newCall(&c))
			}
		} else if c, needed := b.replica.departure(id); needed {
			all = append(all, newCall(&c))
		} else if b.replica.state.Ended(id) {
			delete(b.replica.owners, id)
		}
	}
	return all
}
