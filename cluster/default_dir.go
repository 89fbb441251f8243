package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/transport"
)

// A defaultDir is the state of a data directory that SetDefaults has chosen. No operator would
// repair it or confirm that it has moved, so the node does both. Otherwise it is zero.
type defaultDir struct {
	*datadir.Default
	// unconfirmed means that the directory is a member's, was last used at another address, and
	// might be a copy. The node takes no part in Raft until the autopilot has checked that.
	unconfirmed atomic.Bool
	confirmed   chan struct{} // closed when unconfirmed is cleared; nil if it was never set

	// These decide what happens to the contents when the node closes.
	unusable atomic.Pointer[error]           // why they are set aside
	left     atomic.Pointer[[]member.Ending] // the record that replaces them
}

// openIdentity locks the data directory, and finishes its retirement.
func (n *Node) openIdentity() (err error) {
	if !n.cfg.hasDefaultDir() {
		if n.identity, err = datadir.Open(n.cfg.DataDir, n.cfg.ID); err != nil {
			return err
		}
		n.closers = append(n.closers, n.identity.Close)
		return n.identity.StartOver()
	}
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
		n.dir.unconfirmed.Store(true)
		n.dir.confirmed = make(chan struct{})
	}
	return nil
}

// disposeOfDir runs once the storage and the identity are closed.
func (n *Node) disposeOfDir() error {
	if endings := n.dir.left.Load(); endings != nil {
		return n.dir.Clear(n.identity.Record(), *endings)
	}
	why := n.dir.unusable.Load()
	if why == nil {
		return nil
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
	if n.dir.Default == nil || !n.dir.Used() || errors.Is(err, ErrBug) {
		return failure.Advise(err)
	}
	//fault:any-error-sets-directory-aside false
	if !errors.Is(err, failure.ErrDamaged) {
		return fmt.Errorf("%w; to give up this replica's log instead, delete %s", failure.Advise(err), n.cfg.DataDir)
	}
	n.dir.unusable.Store(&err)
	return fmt.Errorf("cluster: %w: its default data directory was damaged", ErrRetired)
}

// hasLeft makes the node delete its default directory when it closes.
func (n *Node) hasLeft() {
	var endings []member.Ending
	if !n.cfg.defaults.dirIsRandom { // otherwise no later process would find the record
		endings = n.pilot.Record()
	}
	n.dir.left.Store(&endings)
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

// Confirm lets the node take part in Raft, unless the original still runs at the directory's old
// address, which discovery might not list.
func (n pilotedNode) Confirm() error {
	old := n.identity.Record().Address
	ctx, cancel := context.WithTimeout(n.ctx, n.peers.OldAddressTimeout)
	defer cancel()
	conn, err := n.peers.DialFleet(ctx, old)
	switch {
	case err == nil:
		_ = conn.Close()
	case n.ctx.Err() != nil:
		return context.Cause(n.ctx)
	case errors.Is(err, transport.ErrCopy):
		n.SetAside(fmt.Errorf("it is a copy: the original still runs at %s", old))
		return err
	}
	if err := n.amend(func(r *datadir.Record) { r.Address = n.address }); err != nil {
		return err
	}
	n.cfg.Logger.Info("resuming the data directory at a new address", "from", old, "to", n.address)
	n.dir.unconfirmed.Store(false)
	close(n.dir.confirmed)
	if err := n.storage.EnableElections(n.cfg.HeartbeatTimeout); err != nil {
		n.fail(err)
		return err
	}
	return nil
}
