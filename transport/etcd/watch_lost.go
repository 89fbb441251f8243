package etcd

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// After a restore, or the loss or rollback of all disks, a client resumes its watches at revisions
// that this cluster has skipped. A waiter's own key is then gone, so a deletion does not mean that
// its turn has come, and without an event it would wait forever. Such watches are canceled as
// compacted.

// lostUntil returns the end of the gap in which a watch started, or 0 if there is none. A watch
// can start at a revision that its client has seen, or at the next one.
func (w *watchStream) lostUntil(c *clientWatch) keyspace.Revision {
	gaps, _ := w.node.KeyspaceGaps()
	start := api.Token(c.start)
	for _, gap := range gaps {
		if start < gap.To && (start > gap.From+1 || gap.From == 0) {
			return keyspace.Revision(gap.To)
		}
	}
	return 0
}

// cancelIfLost cancels a watch that is from a lost history, and reports whether it was.
func (w *watchStream) cancelIfLost(c *clientWatch) (lost bool, err error) {
	until := w.lostUntil(c)
	if until == 0 {
		return false, nil
	}
	w.end(c)
	return true, w.Send(&pb.WatchResponse{
		Header: w.header(w.node.KeyspaceRevision()), WatchId: c.id, Canceled: true, CompactRevision: int64(until + 1),
	})
}

// checkGaps checks the watches that arrived before this node had applied the latest gap.
func (w *watchStream) checkGaps() error {
	_, w.gapsChanged = w.node.KeyspaceGaps()
	for _, c := range w.watches {
		if _, err := w.cancelIfLost(c); err != nil {
			return err
		}
	}
	return nil
}
