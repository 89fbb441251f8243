package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
)

const (
	// drainTimeout is how long Close waits for a new leader and for commands in flight. It allows
	// for a failover.
	drainTimeout = 5 * time.Second
	// closeTimeout bounds the closing of storage. A hung disk blocks Raft until the process exits.
	closeTimeout = 20 * time.Second
)

// fail stops the node permanently, after which it neither responds to clients nor contacts other
// nodes. It does not block and is safe to call from any goroutine.
func (n *Node) fail(why error) {
	if !n.failure.CompareAndSwap(nil, &why) {
		return
	}
	if errors.Is(why, ErrRetired) {
		n.cfg.Logger.Info("node starts over", "why", why)
	} else {
		n.cfg.Logger.Error("node stops", "why", why)
	}
	go func() {
		<-n.opened
		n.shutDown(fmt.Errorf("cluster: %w: %w", backend.ErrClosed, why))
	}()
}

func (n *Node) hasFailed() bool { return n.failure.Load() != nil }

// shutDown stops all of the node's communication and fails pending commands. why must wrap
// ErrClosed, so that in-process clients stop waiting for the node.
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

// Done returns a channel that is closed when the node has been closed or has failed.
func (n *Node) Done() <-chan struct{} { return n.done }

// Err returns the reason why the node failed. The error wraps ErrDiverged, ErrCorrupt, ErrBug,
// ErrStorage, ErrStuck or ErrRetired, or says why the cluster rejected the node. It is nil while
// the node runs, and after Close if the node had not failed. A failed node must still be closed.
func (n *Node) Err() error {
	if why := n.failure.Load(); why != nil {
		return *why
	}
	return nil
}

// Close shuts the node down gracefully, so that neither clients nor other nodes wait for a timeout.
// It transfers leadership, rejects new commands with ErrClosed, and waits for responses to those
// that it has accepted. The node remains a member, and its sessions last until their TTL expires,
// so close its clients first. The data directory may then be reopened.
//
// Close waits at most 5 s for other nodes, or until ctx ends. A ctx that has already ended, such as
// that of SIGTERM, does not count. Unfinished steps are logged and skipped: the other nodes then
// elect a leader, and the remaining commands that were sent fail with ErrUnknown. With
// Config.Voters, Close first hands over the node's vote: see Config.LeaveOnClose.
//
// The node is closed even after an error, which comes from storage or from Config.LeaveOnClose.
// Further calls return the same result.
func (n *Node) Close(ctx context.Context) error {
	n.closeOnce.Do(func() {
		if aborted := n.ctx.Err() != nil && !n.hasFailed(); aborted {
			return
		}
		ctx := wait.ForShutdown(ctx)
		n.leaveErr = n.internal().HandOver(ctx)
		n.drain(ctx)
	})
	return errors.Join(n.leaveErr, n.Abort())
}

// HandOver is the first step of Close, in which a node with Config.Voters gives up its vote.
// Further calls only wait for the first, and return no error.
func (n internalNode) HandOver(ctx context.Context) (err error) {
	n.handOverOnce.Do(func() {
		ctx, done := wait.Until(ctx, n.done)
		defer done()
		err = n.lifecycle.handOver(ctx)
	})
	return err
}

// drain ends the node's leadership and completes its commands.
func (n *Node) drain(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	stop := context.AfterFunc(n.ctx, cancel)
	defer stop()
	n.stopping.Store(true)
	if err := n.Transfer(ctx); err != nil {
		level := n.internal().StopLevel()
		n.cfg.Logger.Log(ctx, level, "leadership transfer failed; the other nodes must elect a leader", "error", err)
	}
	// A spare can send no command. Any that it accepted while it started was retried at a member.
	if !n.spares.selfIsSpare() {
		if pending := n.pending.Drain(ctx, errStopping, n.done); pending > 0 {
			n.cfg.Logger.Log(ctx, n.internal().StopLevel(), "stopping with commands still pending", "commands", pending)
		}
	}
	// The node may have been reelected meanwhile.
	_ = n.Transfer(ctx)
}

// StopLevel implements serving.Node. When a whole fleet stops, its last voters have no quorum, and
// know why.
func (n internalNode) StopLevel() slog.Level {
	voters, running := n.members.Voters(), 0
	for _, v := range voters {
		if v.ID == n.cfg.ID || !n.mode.dispensable(v.Ref) {
			running++
		}
	}
	if running < len(voters) && 2*running <= len(voters) {
		return slog.LevelInfo
	}
	return slog.LevelWarn
}

// Abort stops the node immediately, even during a Close. To the other nodes, it has crashed: if it
// leads, they must elect a leader. Pending commands that were sent fail with ErrUnknown. The node
// remains a member, and its data directory may then be reopened. Any error comes from storage.
func (n *Node) Abort() error {
	n.abortOnce.Do(func() {
		n.shutDown(backend.ErrClosed)
		n.abortErr = n.release()
	})
	return n.abortErr
}

// Close implements backend.Backend, which has no graceful end.
func (n internalNode) Close() error { return n.Abort() }

// release closes what open opened. n.ctx must already be canceled.
func (n *Node) release() (err error) {
	defer logqueue.Flush(n.cfg.Logger)
	// A leader can take over a second to stop. Its followers campaign once the port is closed.
	if n.port != n.cfg.Wiring.Port {
		err = n.port.Close()
	}
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		// Wait for the proposer first: Raft might never complete a proposal that is in flight when
		// it shuts down.
		n.background.Wait()
		if n.raft != nil {
			n.members.AwaitTransfers(closeTimeout / 2)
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
	for _, closeIt := range slices.Backward(n.closers) {
		err = errors.Join(err, closeIt())
	}
	return err
}

// Reasons why a node fails. The error from Node.Err wraps one of them.
var (
	// ErrDiverged means that a quorum of voters has a different state from this node's. Keep a copy
	// of the data directory for analysis. The node may be restarted: if its memory was at fault,
	// the other nodes will confirm its state.
	ErrDiverged = failure.ErrDiverged
	// ErrCorrupt means that a log entry or snapshot cannot be decoded. Continuing would make the
	// node diverge.
	ErrCorrupt = failure.ErrCorrupt
	// ErrBug means that lockd's state machine has failed on an intact log entry or snapshot. The
	// other nodes probably fail on it too, and a restart does not help. Keep every data directory:
	// a fixed build recovers everything from them.
	ErrBug = fsmbug.Err
	// ErrLevel means that the log or a snapshot was written at a feature level that this build does
	// not support. Nothing is damaged: a newer build can use the data directory.
	ErrLevel = api.ErrLevel
	// ErrFormat means that another build wrote the data directory in a format that this build
	// cannot read. Open returns it without modifying the directory.
	ErrFormat = api.ErrFormat
	// ErrStorage means that a log write failed or hung, so this node cannot safely acknowledge
	// entries.
	ErrStorage = failure.ErrStorage
	// ErrRetired means that a node with Config.Voters is no longer a member: it was replaced, or
	// its cluster has ended. Close it and open it again. It then starts as a new, empty node. Its
	// defaults can also need a new start, even during Open: see Config.SetDefaults.
	//
	// Experimental: it can change or be removed in a minor release.
	ErrRetired = errors.New("the node is no longer a member, and must be opened again")
	// ErrStuck means that Raft is in a state from which it will not recover on its own.
	ErrStuck = failure.ErrStuck
)
