package machine

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// eventBatchMax is how many changes KeyspaceEvents returns per call, rounded up to a whole
// revision. The call blocks Apply, and one client can have thousands of watches reading old
// changes.
const eventBatchMax = 256

// KeyspaceRevision returns the latest revision that this node has applied.
func (m *Machine) KeyspaceRevision() keyspace.Revision {
	m.mu.Lock()
	defer m.mu.Unlock()
	return keyspace.Revision(m.state.LastToken())
}

// KeyspaceEvents waits for key changes at or after revision from and appends them to dst, in order
// and in whole revisions. It returns keyspace.ErrCompacted if some are no longer retained,
// ErrClosed if the node has stopped, or the cause of ctx. If ctx has already ended, it returns the
// available changes, or ErrUnavailable during a mismatch, when some may be withheld.
func (m *Machine) KeyspaceEvents(
	ctx context.Context, from keyspace.Revision, dst []*keyspace.Event,
) ([]*keyspace.Event, error) {
	for {
		m.mu.Lock()
		if from < m.state.Keyspace().First() {
			m.mu.Unlock()
			return dst, keyspace.ErrCompacted
		}
		before := len(dst)
		m.state.Keyspace().Events(from, func(e *keyspace.Event) bool {
			if m.Mismatch() != nil {
				return false
			}
			if len(dst)-before >= eventBatchMax && e.Order == 0 {
				return false
			}
			dst = append(dst, e)
			return true
		})
		changed, closed := m.keysChanged.wait(), m.closed
		m.mu.Unlock()
		if len(dst) > before {
			return dst, nil
		}
		if closed {
			return dst, backend.ErrClosed
		}
		select {
		case <-changed:
		case <-ctx.Done():
			if d := m.Mismatch(); d != nil { // changes may have been withheld
				return dst, fmt.Errorf("%w: %w", backend.ErrUnavailable, d.Why)
			}
			return dst, context.Cause(ctx)
		}
	}
}

// NoneCreatedUntil reports whether no key in i was created at or before revision last. If so, it
// also returns the number of keys in i and the current revision. True is reliable even if this node
// is behind, because new keys have higher revisions; false may just mean that it is behind. The
// result is always false during the grace period after a restore.
func (m *Machine) NoneCreatedUntil(
	last keyspace.Revision, i keyspace.Interval,
) (now keyspace.Revision, count int64, none bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now = keyspace.Revision(m.state.LastToken())
	if now < last || m.Mismatch() != nil || m.InGracePeriod() {
		return 0, 0, false
	}
	count, none = m.state.Keyspace().IsFirst(last, i)
	return now, count, none
}
