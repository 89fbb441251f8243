package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/logqueue"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// closeTimeout bounds Close. If a disk hangs, raft hangs with it, and only the end of the process
// releases it.
const closeTimeout = 20 * time.Second

// fail stops the node for good, for the given reason. It then answers nothing and sends nothing
// to other nodes. It may be called by any goroutine and does not block.
func (n *Node) fail(why error) {
	if !n.failure.CompareAndSwap(nil, &why) {
		return
	}
	n.cfg.Logger.Error("node stops", "why", why)
	go func() {
		<-n.opened
		n.shutDown(fmt.Errorf("cluster: %w: %w", backend.ErrClosed, why))
	}()
}

func (n *Node) hasFailed() bool { return n.failure.Load() != nil }

// shutDown stops everything that communicates for the node, and answers pending commands. why wraps ErrClosed, after which
// clients in this process do not wait for the node.
func (n *Node) shutDown(why error) {
	n.shutDownOnce.Do(func() {
		n.cancel()
		n.raftTransport.Close()
		n.listener.Close()
		n.leadership.Stop()
		n.pending.Close(why)
		n.subs.Close()
		n.machine.Close()
		close(n.done)
	})
}

// Done is closed when the node was closed or has stopped by itself.
func (n *Node) Done() <-chan struct{} { return n.done }

// Err returns why the node has stopped by itself. The error wraps ErrDiverged, ErrCorrupt,
// ErrStorage or ErrStuck, or says why the cluster refuses the node. It is nil while the node works,
// and after Close if it had not failed. A node that has stopped by itself must still be closed.
func (n *Node) Err() error {
	if why := n.failure.Load(); why != nil {
		return *why
	}
	return nil
}

// Stop closes the node gracefully, so that no client and no other node has to wait for a timeout.
// It hands over the leadership, refuses new commands (ErrClosed), leaves
// the gossip, waits until all accepted commands are answered, and closes the node. Meanwhile Ready
// returns an error. The node stays a member, and its sessions live until their TTL. Steps that do
// not finish before ctx ends are logged and skipped: the others then elect a leader, and the
// remaining commands are answered ErrUnknown. Stop returns the error of Close. A server should tell
// its clients to go elsewhere before it calls Stop.
func (n *Node) Stop(ctx context.Context) error {
	n.stopping.Store(true)
	if err := n.Transfer(ctx); err != nil {
		n.cfg.Logger.Warn("the others have to elect a leader", "error", err)
	}
	if n.gossip != nil {
		_ = n.gossip.Leave() // if it fails, the others notice by themselves
	}
	if left := n.pending.Drain(ctx, errStopping, n.done); left > 0 {
		n.cfg.Logger.Warn("stopping with commands unanswered", "commands", left)
	}
	// The node may have been elected again meanwhile.
	_ = n.Transfer(ctx)
	return n.Close()
}

// Close stops the node without handing anything over; see Stop for the graceful way. Pending
// commands are answered ErrUnknown if they were sent. Sessions live until their TTL, and the node
// stays a member. An error comes from the storage. Afterwards the data directory may be opened
// again.
func (n *Node) Close() error {
	n.closeOnce.Do(func() {
		n.shutDown(backend.ErrClosed)
		n.closeErr = n.release()
	})
	return n.closeErr
}

// release closes what open has opened, in reverse order. The background goroutines must have been
// told to end.
func (n *Node) release() error {
	defer logqueue.Flush(n.cfg.Logger)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		// Wait for the proposer first: raft may never answer a proposal that is in flight when it
		// shuts down.
		n.background.Wait()
		if n.raft != nil {
			_ = n.raft.Shutdown().Error()
		}
		close(n.raftStopped)
		n.watcher.Wait()
	}()
	timer := time.NewTimer(closeTimeout)
	defer timer.Stop()
	select {
	case <-stopped:
	case <-timer.C:
		return fmt.Errorf("%w: not closed within %v", failure.ErrStorage, closeTimeout)
	}
	var err error
	for _, closeIt := range slices.Backward(n.closers) {
		err = errors.Join(err, closeIt())
	}
	return err
}

// Reasons for which a node stops by itself. The error of Node.Err wraps one of them.
var (
	// ErrDiverged: a majority of the voters has another state than this node. It
	// answers nothing more. Keep a copy of its data directory for analysis. It may be
	// started again: if its memory was at fault, the others confirm its state then.
	ErrDiverged = failure.ErrDiverged
	// ErrCorrupt: an entry of the log or a snapshot cannot be decoded or applied.
	// If the node continued, its state would differ from the others'.
	ErrCorrupt = failure.ErrCorrupt
	// ErrLevel: the log or a snapshot was written at a feature level that this build does not know. Nothing is damaged: a later build
	// goes on from this data directory.
	ErrLevel = fsm.ErrLevel
	// ErrFormat: another build of lockd wrote the data directory, in a format that this build does not read. Open returns
	// it, and changes nothing there.
	ErrFormat = fsm.ErrFormat
	// ErrStorage: the log failed or hangs, so this node cannot reliably
	// acknowledge anything to the other nodes.
	ErrStorage = failure.ErrStorage
	// ErrStuck: raft is in a state that it will not leave by itself.
	ErrStuck = failure.ErrStuck
)
