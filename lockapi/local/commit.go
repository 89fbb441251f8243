//go:build linux || darwin

package local

import (
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	// deletedCheck is the longest time for which a process uses a directory that was deleted.
	deletedCheck = fsm.Second
	// closedMax is how many sessions of dead processes are closed at a time.
	closedMax = 1024
)

// commit appends the calls as one entry, and applies it. The caller has taken the order lock, and commit
// releases it. The calls get the error, too. left are the last ones, if the entry would have cost too much
// with them (fsm.State.Ran): they must be committed again.
func (b *Backend) commit(batch []*call) (left []*call, err error) {
	b.mu.Lock()
	err = b.advance()
	if b.planned == never || b.replica.state.Now().Sub(b.checked) >= deletedCheck {
		b.checkDeleted()
	}
	if err == nil {
		err = b.err
	}
	before, dead := b.replica.at, []*call(nil)
	if err == nil {
		if dead = b.deadUsers(batch); dead != nil {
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
			batch, left = batch[:ran], batch[max(ran, len(dead)):] // sessions that are still dead are found again
		}
		b.compactIfDue(before)
	}
	b.wakeOthers()
	b.replan(batch)
	b.mu.Unlock()
	answer(batch, err)
	return left, err
}

// deadUsers returns calls that end the sessions of dead processes. They are needed if one of these calls
// does not wait, and is answered by what is held now: a read or a TryAcquire.
func (b *Backend) deadUsers(batch []*call) []*call {
	var names []string
	for _, a := range batch {
		switch {
		case a.op == fsm.OpRead:
			return b.deadSessions(b.allSessions())
		case a.op == fsm.OpAcquire && a.wait == 0:
			for _, w := range a.wants {
				names = append(names, w.Name)
			}
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	var users []fsm.SessionID
	for _, name := range slices.Compact(names) {
		users = append(users, b.replica.state.Users(name)...)
	}
	if len(users) == 0 {
		return nil
	}
	slices.Sort(users)
	return b.deadSessions(slices.Compact(users))
}

func (b *Backend) allSessions() (all []fsm.SessionID) {
	for id := range b.replica.homes {
		all = append(all, id)
	}
	return all
}

// deadSessions returns calls that end the sessions among these whose processes are dead.
func (b *Backend) deadSessions(ids []fsm.SessionID) (all []*call) {
	dead := make(map[writer]bool)
	for _, id := range ids {
		home, known := b.replica.homes[id]
		if !known || home == b.control.me {
			continue
		}
		if _, asked := dead[home]; !asked {
			dead[home] = b.control.dead(home)
		}
		if !dead[home] || len(all) == closedMax {
			continue
		}
		if c, open := b.replica.state.CloseCommand(id); open {
			all = append(all, newCall(&c))
		} else {
			delete(b.replica.homes, id)
		}
	}
	return all
}
