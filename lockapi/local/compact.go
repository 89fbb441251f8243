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
	"github.com/lockd-io/lockd/fsm/api"
)

// Logs are replaced before they fill up. The process whose entry crosses the midpoint of a log
// writes the next one in the background, starting with a snapshot. It then takes the order lock and
// copies the records appended since. If that fails, or the process dies or is paused, the process
// that finds the log full replaces it synchronously.

var errOldState = errors.New("the new log begins too early")

// compactIfDue starts writing the next log in the background if our last entry, which starts at
// before, crossed the midpoint of this one. mu is held.
func (b *Backend) compactIfDue(before uint64) {
	r := b.replica
	if half := r.log.start + (r.log.end()-r.log.start)/2; before >= half || r.at < half {
		return
	}
	start := r.at
	v := r.state.View()
	h := r.liveOwners()
	b.work.Go(func() { b.compact(start, v, h) })
}

// compact creates the next log. If it fails, the current one is used until it is full.
func (b *Backend) compact(start uint64, v *fsm.View, h sessionOwners) {
	path := nextPath(b.replica.dir, start, fmt.Sprint(b.control.slot))
	next, err := createNextLog(path, start, v, h)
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

// createNextLog is createLog for a log that replaces another. It fails if no process could restore
// the snapshot.
func createNextLog(path string, start uint64, v *fsm.View, h sessionOwners) (*logFile, error) {
	next, err := createLog(path, start, v, h)
	if err != nil {
		return nil, err
	}
	if err := next.verify(); err != nil {
		next.close()
		_ = os.Remove(path)
		return nil, err
	}
	return next, nil
}

// nextPath returns the temporary path of a new log. Several can be in progress: one per process,
// and one for the holder of the order lock.
func nextPath(dir string, start uint64, by string) string {
	return filepath.Join(dir, fmt.Sprintf("next.%d.%s", start, by))
}

// liveOwners returns the owners of open sessions, and forgets the rest.
func (r *replica) liveOwners() sessionOwners {
	maps.DeleteFunc(r.owners, func(id api.SessionID, _ writer) bool { return r.state.Ended(id) })
	return maps.Clone(r.owners)
}

// replaceLog creates and installs the next log synchronously. The order lock is held, and every
// record is applied.
func (r *replica) replaceLog() error {
	path := nextPath(r.dir, r.at, "order")
	next, err := createNextLog(path, r.at, r.state.View(), r.liveOwners())
	if err != nil {
		return noRoom(r.dir, err)
	}
	if err := r.install(next, path); err != nil {
		next.close()
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// install makes a log the current one. The order lock is held, and every record is applied. On
// error the current log is unchanged.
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
	r.background(func() { // too slow to do under the order lock
		removeLogs(r.dir, next.start)
		old.close()
	})
	r.log = next
	return nil
}
