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

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Everybody who uses a directory has it open, with a shared lock of flock(2). So systemd-tmpfiles leaves it alone, which
// removes from /tmp what looks old; and whoever finds that the control file is gone knows whether somebody may
// still hold locks by it. Nothing else depends on this lock, so a child that has inherited it does no harm.

const (
	// lossNoticed is how long after the control file was deleted nobody works under its locks any more, unless he stands
	// still: a holder notices it within deletedCheck, and then ends his work.
	lossNoticed = 10 * time.Second
	// youngFor is how often a process that uses the files sets their times: other cleaners go by these, and
	// a write through a map may not change them.
	youngFor = fsm.Hour
)

// enter opens a directory with the shared lock, once it has a control file. It makes that if nobody can hold a
// lock in the directory.
func enter(ctx context.Context, dir string) (*os.File, error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, advised(err)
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
			file, err := openOrMake(controlPath(dir))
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
			return nil, fmt.Errorf("%w: another process opens %s, or still uses files that were deleted there: %w", backend.ErrUnavailable, dir, ctx.Err())
		}
	}
}

// leadsTo tells whether a path still leads to an open directory.
func leadsTo(path string, d *os.File) bool {
	there, err := os.Stat(path)
	here, failed := d.Stat()
	return err == nil && failed == nil && os.SameFile(here, there)
}

func tryFlock(file *os.File, how int) bool {
	return unix.Flock(int(file.Fd()), how|unix.LOCK_NB) == nil
}

// unchanged tells whether no file of a directory was made or deleted for so long. If the clock was set back, it was.
func unchanged(d *os.File, long time.Duration) bool {
	info, err := d.Stat()
	return err == nil && time.Since(info.ModTime()).Abs() > long
}

// leave gives the lock back, also if a child has the directory open.
func leave(d *os.File) {
	tryFlock(d, unix.LOCK_UN)
	_ = d.Close()
}

// touch sets the times of the files.
func (c *control) touch() {
	for _, path := range []string{c.path, logPath(c.dir.Name(), c.current.Load())} {
		_ = unix.Lutimes(path, nil) // they only look older without it
	}
}

// logged tells whether the newest log is there.
func (c *control) logged() bool {
	for {
		newest := c.current.Load()
		if _, err := os.Lstat(logPath(c.dir.Name(), newest)); !errors.Is(err, fs.ErrNotExist) {
			return true
		}
		if newest == c.current.Load() { // else it was replaced meanwhile
			return false
		}
	}
}
