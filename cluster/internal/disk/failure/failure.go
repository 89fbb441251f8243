// Package failure has the reasons for which a node stops by itself, and advice for operators.
package failure

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/lockd-io/lockd/cluster/raftlog"
)

// Reasons for which a node stops by itself. Package cluster exports them.
var (
	// ErrDiverged: a majority of the voters has another state than this node.
	ErrDiverged = errors.New("diverged: this node's state is not what the others agreed on")
	// ErrCorrupt: an entry or a snapshot cannot be decoded or applied.
	ErrCorrupt = errors.New("corrupt: the log or a snapshot cannot be read")
	// ErrStorage: the log store failed or hangs.
	ErrStorage = errors.New("storage: the log cannot be written")
	// ErrStuck: raft is in a state that it will not leave by itself.
	ErrStuck = errors.New("stuck: the consensus library does not make progress")
)

// AdviceStaysOut is the advice for a node whose data is lost or outdated.
const AdviceStaysOut = "let it come back as a new node: empty its data directory, start it, and run lockd members replace ID ID HOST:PORT with its id and address"

// AdviceDamaged is the advice for damaged data.
const AdviceDamaged = "keep a copy of the directory for a report: this node cannot go on from it; what it acknowledged is on the other nodes; " + AdviceStaysOut

// An advisedError already contains advice, so that no second one is added.
type advisedError struct{ error }

func (a advisedError) Unwrap() error { return a.error }

// Advise adds advice for operators to an error of the operating system. It returns other errors
// unchanged.
func Advise(err error) error {
	advice := ""
	var already advisedError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &already):
		return err
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		advice = "the disk is full: make room and start the node again; nothing that was acknowledged is lost"
	case errors.Is(err, syscall.EROFS):
		advice = "it is mounted read-only: mount it for writing (a disk that failed is mounted so by itself: look at the kernel's log), or give the node another directory"
	case errors.Is(err, fs.ErrPermission):
		advice = fmt.Sprintf("the node runs as user %d, who must own its data directory and what is in it: use chown -R", os.Geteuid())
	case raftlog.OutOfDescriptors(err):
		advice = "too many files and connections are open: raise the limit (ulimit -n, or LimitNOFILE= in a unit) and start the node again; the disk is sound"
	case errors.Is(err, syscall.EIO):
		advice = "the disk is failing: copy the directory, whole, to another one; if it cannot be read, " + AdviceStaysOut
	default:
		return err
	}
	return advisedError{fmt.Errorf("%w (%s)", err, advice)}
}
