//go:build linux || darwin

package local

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Logs are replaced before they are full. The process whose entry fills the first half of a log writes the next one, beginning
// with a view of its state, while everybody goes on; then it copies the records that were appended meanwhile, with the
// order lock. If that fails, or the process has died or stopped, and the log becomes full, whoever needs room does it
// at once.

var errOldState = errors.New("the new log begins too early")

// compactIfDue begins to write the next log in the background, if our last entry has filled the first half of this one. before is where
// the entry begins. mu is held.
func (b *Backend) compactIfDue(before uint64) {
	r := b.replica
	if half := r.log.start + (r.log.end()-r.log.start)/2; before >= half || r.at < half {
		return
	}
	start, v, h := r.at, r.state.View(), r.liveHomes()
	b.work.Go(func() { b.compact(start, v, h) })
}

// compact makes the next log. Without it, the present one is used until it is full.
func (b *Backend) compact(start uint64, v *fsm.View, h homes) {
	path := nextPath(b.replica.dir, start, fmt.Sprint(b.control.slot))
	next, err := makeLog(path, start, v, h)
	if b.control.lock() {
		b.mu.Lock()
		if err = errors.Join(err, b.advance()); err == nil {
			if err = b.replica.install(next, path); err == nil {
				next = nil
			}
		}
		b.control.unlock()
		b.mu.Unlock()
	}
	if next != nil {
		next.close()
		_ = os.Remove(path)
	}
}

// nextPath is where a log is made. Several can be made at a time: one by each process, and one by the
// owner of the order lock.
func nextPath(dir string, start uint64, by string) string {
	return filepath.Join(dir, fmt.Sprintf("next.%d.%s", start, by))
}

// liveHomes returns the homes of open sessions, and forgets the others.
func (r *replica) liveHomes() homes {
	maps.DeleteFunc(r.homes, func(id fsm.SessionID, _ writer) bool { return r.state.Ended(id) })
	return maps.Clone(r.homes)
}

// replaceLog makes and installs the next log at once. The order lock is held, and every record is
// applied.
func (r *replica) replaceLog() error {
	path := nextPath(r.dir, r.at, "order")
	next, err := makeLog(path, r.at, r.state.View(), r.liveHomes())
	if err != nil {
		return noRoom(r.dir, err)
	}
	if err := r.install(next, path); err != nil {
		next.close()
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// install makes a log the current one. The order lock is held, and every record is applied. On an error
// the present one remains.
func (r *replica) install(next *logFile, path string) (err error) {
	defer readFault(debug.SetPanicOnFault(true), &err)
	if next.start <= r.log.start || r.at-next.start > (next.end()-next.start)/2 {
		return errOldState
	}
	//fault:compaction-drops-tail skip
	if err := r.control.flush(r.log); err != nil {
		return err
	}
	if err := next.write(next.start, r.log.from(next.start)[:r.at-next.start]); err != nil {
		return err
	}
	if !r.control.intact() {
		return errDeleted
	}
	if err := os.Rename(path, logPath(r.dir, next.start)); err != nil {
		return err
	}
	if err := r.log.finish(r.at, next.start); err != nil {
		return err
	}
	r.control.current.Store(next.start)
	old := r.log
	r.background(func() { // it takes milliseconds, and the order lock is held
		removeLogs(r.dir, next.start)
		old.close()
	})
	r.log = next
	return nil
}

// makeFirstLog makes the log of a new boot.
func makeFirstLog(dir string) func(*control) error {
	return func(c *control) error {
		start := c.published.Load()
		next, err := makeLog(logPath(dir, start), start, fsm.NewAfter(fsm.Token(c.token.Load())).View(), nil)
		if err != nil {
			return fmt.Errorf("%w: %w", backend.ErrUnavailable, noRoom(dir, err))
		}
		next.close()
		c.current.Store(start)
		removeLogs(dir, start)
		return nil
	}
}
