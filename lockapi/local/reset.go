//go:build linux || darwin

package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A bootID identifies a boot of the host's kernel. It is zero if a container or a sandbox hides it.
type bootID [32]byte

// differs reports whether two IDs prove that the host has rebooted.
func (id bootID) differs(other bootID) bool {
	return id != other && id != bootID{} && other != bootID{}
}

// A loss is the reason why a directory has lost its state, or zero.
type loss uint32

const (
	_ loss = iota
	lossReboot
	lossDeletion
	lossNone // the directory is new, whatever log its creation has left behind
)

// warning returns what users must know about the loss, or "" if there was none.
func (l loss) warning() string {
	const effect = ", so the directory was reset: it has lost its minimum holds, stored values and job history"
	switch l {
	case lossReboot:
		return "the host has rebooted" + effect
	case lossDeletion:
		return "one of its files was missing" + effect
	default:
		return ""
	}
}

// resetIfNeeded resets a directory that is new, is from an earlier boot, or has lost a file. The
// opening lock is held.
func (c *control) resetIfNeeded(ctx context.Context, boot bootID, level api.Level) error {
	switch {
	case c.magic != controlMagic() && (!hasLogs(c.dir.Name()) || loss(c.unreported.Load()) == lossNone):
		c.unreported.Store(uint32(lossNone))
		return c.reset(boot, level, lossNone)
	case c.magic != controlMagic():
		return c.reset(boot, level, lossDeletion)
	case c.boot.differs(boot):
		if pause := c.rebootPause(time.Now(), time.Duration(c.machineTime())); pause > 0 && !wait.For(ctx, nil, pause) {
			return fmt.Errorf("%w: %s is not ready for up to %v after a reboot: %w",
				backend.ErrUnavailable, c.dir.Name(), reserveAhead, ctx.Err())
		}
		return c.reset(boot, level, lossReboot)
	case c.logged():
		return nil
	case !c.inUse():
		return c.reset(boot, level, lossDeletion)
	}
	return c.abandon()
}

// abandon makes the directory's users stop, and returns errDeleted. The control file gets the name
// of an old log, so that the process that creates the next one knows of the loss.
func (c *control) abandon() error {
	if err := os.Rename(c.path, logPath(c.dir.Name(), 0)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return errDeleted
}

func hasLogs(dir string) bool {
	entries, _ := os.ReadDir(dir) // enter has opened it
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return strings.HasPrefix(e.Name(), "log.") })
}

// reset gives the directory an empty state. On error the directory is unchanged. If this process
// dies, the next one finds the same reason to reset it.
func (c *control) reset(boot bootID, level api.Level, why loss) error {
	dir := c.dir.Name()
	if c.inUse() {
		return fmt.Errorf("%w: processes with another boot ID use %s: run a cluster to share locks between kernels",
			backend.ErrInvalid, dir)
	}
	now := time.Now()
	first := c.tokenAfter(why, now)
	// No directory appends a byte per nanosecond. So positions, and therefore log names, do not
	// repeat, and processes that still use a deleted directory do not touch its successor's logs.
	start := align(max(c.published.Load()+1, uint64(max(0, now.UnixNano()))))
	next, err := createLog(logPath(dir, start), start, fsm.NewAfter(level, api.Token(first)).View(), nil)
	if err != nil {
		return fmt.Errorf("%w: %w", backend.ErrUnavailable, noRoom(dir, err))
	}
	next.close()
	saved := c.token.Swap(first)
	if err := c.file.Sync(); err != nil { // tokens must not repeat after a power failure
		c.token.Store(saved)
		return errors.Join(err, os.Remove(logPath(dir, start)))
	}
	//fault:silent-reset skip
	c.unreported.Store(uint32(why))
	c.lost.Store(int64(c.lostUntil(why, now)))
	c.order.Store(0)
	c.deaths.Store(0)
	c.checker.Store(0)
	c.published.Store(start)
	c.flushed.Store(start)
	c.current.Store(start)
	c.boot = boot
	c.magic = controlMagic()
	removeLogs(dir, start)
	return nil
}
