package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

// A defaultDir is the state of a data directory that SetDefaults has chosen. No operator would
// repair it or confirm that it has moved, so the node does both. Otherwise it is zero.
type defaultDir struct {
	*datadir.Default
	confirmed chan struct{} // nil unless the directory has moved; see unconfirmed

	// These decide what happens to the contents when the node closes.
	unusable atomic.Pointer[error]           // why they are set aside
	left     atomic.Pointer[[]member.Ending] // the record that replaces them
}

// unconfirmed reports whether the directory is a member's, was last used at another address, and
// might be a copy. The node takes no part in Raft until the autopilot has checked that.
func (d *defaultDir) unconfirmed() bool {
	select {
	case <-d.confirmed:
		return false
	default:
		return d.confirmed != nil
	}
}

// openDefaultDir is openIdentity for a default directory.
func (n *Node) openDefaultDir() (err error) {
	if n.dir.Default, err = datadir.OpenDefault(n.cfg.DataDir); err != nil {
		return err
	}
	n.closers = append(n.closers, n.dir.Close, n.disposeOfDir)
	if n.identity, err = n.dir.Open(n.cfg.ID, n.address); err != nil {
		return err
	}
	n.closers = append(n.closers, n.identity.Close)
	//fault:copied-directory-resumes false
	if n.identity.Record().Address != n.address {
		n.dir.confirmed = make(chan struct{})
	}
	return nil
}

// disposeOfDir runs once the storage and the identity are closed.
func (n *Node) disposeOfDir() error {
	endings, why := n.dir.left.Load(), n.dir.unusable.Load()
	if endings == nil && why == nil {
		return nil
	}
	// An error also keeps the supervisor from reopening it.
	if err := n.dir.CheckDir(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cluster: %w", err)
	}
	if endings != nil && n.cfg.defaults.dirIsRandom { // no later process would find a record
		return os.RemoveAll(n.cfg.DataDir)
	}
	if endings != nil {
		return n.dir.Clear(n.identity.Record(), *endings)
	}
	if err := n.dir.SetAside(); err != nil {
		return fmt.Errorf("cluster: cannot set aside %s, so delete it: %w", n.cfg.DataDir, failure.Advise(err))
	}
	n.alarm("this node cannot use its default data directory, has set the contents aside, and starts empty",
		"why", strings.ReplaceAll((*why).Error(), failure.AdviceReplace, "let it start empty"),
		"kept_in", filepath.Join(n.cfg.DataDir, datadir.AsideDir))
	return nil
}

// failedToOpen returns the error of Open, which is ErrRetired if the default directory is known to
// be damaged. Any other cause, such as a new ID or a bug, can hit all replicas at once, and they
// would all give up an intact log.
func (n *Node) failedToOpen(err error) error {
	isIntact := errors.Is(err, ErrBug) || errors.Is(err, api.ErrFormat) || errors.Is(err, api.ErrLevel)
	if n.dir.Default == nil || !n.dir.Used() || isIntact { // another build reads it
		return failure.Advise(err)
	}
	//fault:any-error-sets-directory-aside false
	if !errors.Is(err, failure.ErrDamaged) {
		return fmt.Errorf("%w; or, if the fleet can do without this replica's log, delete %s",
			failure.Advise(err), n.cfg.DataDir)
	}
	n.dir.unusable.Store(&err)
	return fmt.Errorf("cluster: %w: its default data directory was damaged", ErrRetired)
}

// awaitConfirmed blocks while the node must take no part in Raft, and reports whether that is over.
func (n *Node) awaitConfirmed(ctx context.Context) bool {
	if n.dir.confirmed == nil {
		return true
	}
	select {
	case <-n.dir.confirmed:
		return true
	case <-ctx.Done():
		return false
	}
}

// SetAside stops the node, which starts again as a new one.
func (n pilotedNode) SetAside(why error) {
	n.dir.unusable.CompareAndSwap(nil, &why)
	n.fail(ErrRetired)
}

// Resume lets an unconfirmed node take part in Raft.
func (n pilotedNode) Resume() error {
	close(n.dir.confirmed)
	err := n.storage.EnableElections(n.cfg.HeartbeatTimeout)
	if err != nil {
		n.fail(err)
	}
	return err
}
