//go:build linux || darwin

package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/filesys"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Every user of a directory holds a shared flock(2) on it. That keeps systemd-tmpfiles from
// cleaning it up, and lets a process that finds the control file missing know whether locks may
// still be held. Nothing else depends on this lock, so a child that inherits it is harmless.

const (
	// lossNoticed is how long after the control file's deletion all holders have stopped working,
	// unless they are paused. A holder notices within deletedCheck and then stops.
	lossNoticed = 10 * time.Second
	// touchInterval is how often a process updates the file times. Other cleanup tools rely on
	// them, and writes through a mapping might not update them.
	touchInterval = api.Hour
)

// enter opens a directory and takes the shared lock once the control file exists. It creates that
// file if no process can be holding a lock in the directory.
func enter(ctx context.Context, dir string) (*os.File, error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, withPermissionHint(err)
	}
	for {
		switch used := Used(dir); {
		case used && tryFlock(d, unix.LOCK_SH):
			if !leadsTo(dir, d) {
				_ = d.Close()
				return nil, errDeleted
			}
			return d, nil
		case !used && (tryFlock(d, unix.LOCK_EX) || unchanged(d, lossNoticed)):
			file, err := openOrCreate(controlPath(dir))
			tryFlock(d, unix.LOCK_UN)
			if err == nil {
				_ = file.Close()
				continue
			}
			_ = d.Close()
			if errors.Is(err, fs.ErrNotExist) {
				err = errDeleted
			}
			return nil, err
		}
		if !wait.For(ctx, nil, openingPause) {
			_ = d.Close()
			return nil, fmt.Errorf("%w: another process is opening %s, or still uses files that were deleted there: %w",
				backend.ErrUnavailable, dir, ctx.Err())
		}
	}
}

// leadsTo reports whether a path still refers to an open directory.
func leadsTo(path string, d *os.File) bool {
	there, err := os.Stat(path)
	here, failed := d.Stat()
	return err == nil && failed == nil && os.SameFile(here, there)
}

func tryFlock(file *os.File, how int) bool {
	return filesys.Flock(file, how|unix.LOCK_NB) == nil
}

// unchanged reports whether no file in a directory was created or deleted for the given time. It is
// also true if the clock went back that far.
func unchanged(d *os.File, long time.Duration) bool {
	info, err := d.Stat()
	return err == nil && time.Since(info.ModTime()).Abs() > long
}

// leave releases the lock, even if a child has the directory open.
func leave(d *os.File) {
	tryFlock(d, unix.LOCK_UN)
	_ = d.Close()
}

// watchDirectory checks for deletion until the backend stops. It has its own goroutine because all
// others take the order lock, which a paused process can hold indefinitely.
func (b *Backend) watchDirectory() {
	ticks := time.NewTicker(time.Duration(deletedCheck))
	defer ticks.Stop()
	for {
		select {
		case <-b.stopped:
			return
		case <-ticks.C:
		}
		b.mu.Lock()
		b.checkDeleted()
		b.mu.Unlock()
	}
}

// checkDeleted stops the backend if the directory was deleted, because processes that recreate it
// cannot see the locks held here. It also refreshes the file times. mu is held.
func (b *Backend) checkDeleted() {
	b.checked = b.control.machineTime()
	if !b.control.intact() {
		b.stop(errDeleted)
	} else if b.checked >= b.old {
		b.control.touch()
		b.old = b.checked.Add(touchInterval)
	}
}

// touch updates the file times.
func (c *control) touch() {
	for _, path := range []string{c.path, logPath(c.dir.Name(), c.current.Load())} {
		_ = unix.Lutimes(path, nil) // best effort
	}
}

// logged reports whether the newest log exists.
func (c *control) logged() bool {
	for {
		newest := c.current.Load()
		if _, err := os.Lstat(logPath(c.dir.Name(), newest)); !errors.Is(err, fs.ErrNotExist) {
			return true
		}
		if newest == c.current.Load() { // otherwise it was replaced concurrently
			return false
		}
	}
}
