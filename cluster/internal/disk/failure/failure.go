// Package failure defines the errors with which a node stops itself, and advice for operators.
package failure

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/internal/filesys"
)

// Errors with which a node stops itself. Package cluster re-exports them.
var (
	// ErrDiverged means that this node's state differs from the state of a quorum of voters.
	ErrDiverged = errors.New("diverged: this node's state differs from the quorum's")
	// ErrCorrupt means that an entry or a snapshot cannot be decoded.
	ErrCorrupt = errors.New("corrupt: the log or a snapshot cannot be read")
	// ErrStorage means that the log store has failed or stalled.
	ErrStorage = errors.New("storage: the log cannot be written")
	// ErrStuck means that Raft is in a state from which it cannot recover.
	ErrStuck = errors.New("stuck: Raft is not making progress")
)

// AdviceReplace is the advice for a node whose data is lost or stale. A node that cannot start does
// not know whether the others have a quorum. If they have none, its data might be the last copy.
const AdviceReplace = "rejoin it as a new node, but only if the other nodes have a quorum (lockd status): empty its " +
	"data directory, start it, and run lockd members replace ID ID HOST:PORT with its id and address; without a " +
	"quorum, erase nothing, and see " + docs.At + "docs/operate/runbook.md#recover-from-quorum-loss"

// AdviceDamaged is the advice for a node whose data is corrupt.
const AdviceDamaged = "keep a copy of the directory for a bug report; " + AdviceReplace

// AdviceBug is the advice for a node that a bug in the state machine has stopped.
const AdviceBug = "keep the data directory of every node, and replace none: a fixed build recovers everything from " +
	"them; report this message, and see " + docs.At + "docs/operate/runbook.md#recover-from-a-bug"

// ErrDamaged means that a part of a data directory is missing, or was read and is invalid. A read
// that fails proves neither.
var ErrDamaged = errors.New("the data directory is damaged")

// Damaged returns an error with the same text that also wraps ErrDamaged.
func Damaged(err error) error { return damagedError{err} }

type damagedError struct{ error }

func (d damagedError) Unwrap() []error { return []error{d.error, ErrDamaged} }

// An advisedError already contains advice, so Advise adds no more.
type advisedError struct{ error }

func (a advisedError) Unwrap() error { return a.error }

// Advise adds advice for operators to well-known operating system errors, and returns other errors
// unchanged.
func Advise(err error) error {
	advice := ""
	var already advisedError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &already):
		return err
	case filesys.IsFull(err):
		advice = "the disk is full: free some space and restart the node; no acknowledged data was lost"
	case errors.Is(err, syscall.EROFS):
		advice = "the file system is mounted read-only: remount it read-write (check the kernel log, since disk errors can " +
			"cause this), or use another data directory"
	case errors.Is(err, fs.ErrPermission):
		advice = fmt.Sprintf("the node runs as user %d, which must own the data directory and its contents: use chown -R",
			os.Geteuid())
	case raftlog.OutOfDescriptors(err):
		advice = "too many files and connections are open: raise the limit (ulimit -n, or LimitNOFILE= in a systemd unit) " +
			"and restart the node; the disk is healthy"
	case errors.Is(err, syscall.EIO):
		advice = "the disk is failing: copy the whole directory to another disk; if it cannot be read, " + AdviceReplace
	default:
		return err
	}
	return advisedError{fmt.Errorf("%w (%s)", err, advice)}
}
