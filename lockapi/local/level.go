//go:build linux || darwin

package local

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A process that asks for a higher feature level, and finds no other user, raises the directory's.
// It applies the whole log and an OpLevel to a private replica, and installs a new log that starts
// with that state. The OpLevel is never appended: an older build takes a record that it cannot
// decode for damage, but recognizes the level of a snapshot.
//
// # Safety
//
// Invariant: the level never changes while a process has the directory open, and a raise keeps the
// effect of every published record.
//
// Assumptions:
//
//   - A process of any build uses the log only while it owns a slot, and takes that slot under
//     the opening lock. Enforced by openControl and Backend.stop. So a raise, which holds that lock
//     and has found every slot free, is alone, and can ignore the order lock.
//   - A raise takes effect in one step, so its process may die anywhere. Enforced by installAlone.
//   - A build that lacks the level refuses the directory before it appends. Enforced by
//     logFile.snapshot, which Open calls.
//   - A session can outlast a raise without its process, as a leased one does. The new log keeps
//     the sessions' owners and deadlines, so it ends when it would have ended.

var errInUse = errors.New("another process or client has it open")

// raiseLevel gives the directory at least a feature level. The opening lock is held, and this
// process has no slot yet. On error the level and the state are unchanged.
func (c *control) raiseLevel(to api.Level) (err error) {
	if to <= api.LevelFirst {
		return nil
	}
	//fault:level-raised-under-a-user false
	if c.inUse() {
		return errInUse
	}
	r := &replica{dir: c.dir.Name(), control: c, applied: func(writer, []api.Outcome) {}, restored: func() {}}
	defer r.closeLog()
	defer readFault(debug.SetPanicOnFault(true), &err)
	if err := r.open(c.current.Load()); err != nil || r.state.Level() >= to {
		return err
	}
	if err := r.advance(); err != nil {
		return err
	}
	// The entry has no term, so no time passes. It has no size, because it is in no log.
	entry := fsm.Entry{Commands: []api.Command{{Op: api.OpLevel, Nonce: backend.NewNonce(), Level: to}}}
	if err := r.applyDecoded(0, &entry, 0); err != nil {
		return err
	}
	if r.state.Level() != to {
		return errors.New("the state machine has refused the level")
	}
	return r.installAlone()
}

// installAlone replaces the log with one that starts with this replica's state. No other process
// follows the old log, so it gets no successor. If it has no records, both logs have the same name,
// and the rename takes effect. Otherwise the store to current does.
func (r *replica) installAlone() error {
	path := nextPath(r.dir, r.at, "level")
	next, err := createNextLog(path, r.at, r.state.View(), r.liveOwners())
	if err != nil {
		return noRoom(r.dir, err)
	}
	next.close()
	if err = r.control.flush(r.log); err == nil { // the tail must not begin before the new log
		err = os.Rename(path, logPath(r.dir, r.at))
	}
	if err != nil {
		return errors.Join(err, os.Remove(path))
	}
	r.control.current.Store(r.at)
	removeLogs(r.dir, r.at)
	return nil
}

// levelWarning says why the directory has a lower level than this process asked for, or returns "".
func (c *control) levelWarning(level, wanted api.Level) string {
	if level >= wanted {
		return ""
	}
	warning := fmt.Sprintf("it keeps feature level %d, not %d: %v", level, wanted, c.notRaised)
	if errors.Is(c.notRaised, errInUse) {
		warning += ": " + adviceToRaise("it", wanted)
	}
	return warning
}

func adviceToRaise(dir string, to api.Level) string {
	return fmt.Sprintf("upgrade all programs that use %s, add ?level=%d to their URLs, "+
		"and stop them all before you start one again (the directory keeps its data)", dir, to)
}
