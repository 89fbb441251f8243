package machine

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// eventsAtOnce is how many changes KeyspaceEvents returns at once, or more if they have one
// revision. No entry is applied meanwhile, and one client can have thousands of watches that read
// old changes.
const eventsAtOnce = 256

// KeyspaceRevision is the latest revision that this node has applied.
func (m *Machine) KeyspaceRevision() keyspace.Revision {
	m.mu.Lock()
	defer m.mu.Unlock()
	return keyspace.Revision(m.state.LastToken())
}

// KeyspaceEvents waits until the keyspace has changed at or after a revision, and appends these changes to
// dst, in order, all or none of each revision. It returns keyspace.ErrCompacted if some of them are no longer
// kept, ErrClosed when the node has stopped, or the cause of ctx. If ctx has ended already, it returns what
// there is; ErrUnavailable in a doubt, when that may not be all.
func (m *Machine) KeyspaceEvents(ctx context.Context, from keyspace.Revision, dst []*keyspace.Event) ([]*keyspace.Event, error) {
	for {
		m.mu.Lock()
		if from < m.state.Keyspace().First() {
			m.mu.Unlock()
			return dst, keyspace.ErrCompacted
		}
		before := len(dst)
		m.state.Keyspace().Events(from, func(e *keyspace.Event) bool {
			if m.Doubt() != nil {
				return false
			}
			if len(dst)-before >= eventsAtOnce && e.Order == 0 {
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
			if d := m.Doubt(); d != nil { // there may be changes, which nobody may see yet
				return dst, fmt.Errorf("%w: %w", backend.ErrUnavailable, d.Why)
			}
			return dst, context.Cause(ctx)
		}
	}
}

// NoneCreatedUntil reports whether no key of an interval was made at or before a revision, and if so,
// how many others there are, and the present revision. That stays true, because new keys have
// greater revisions. So the answer is right even if this node is behind; false may only mean that
// it is. After a restore, nobody is the first for a while.
func (m *Machine) NoneCreatedUntil(last keyspace.Revision, i keyspace.Interval) (now keyspace.Revision, count int64, none bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now = keyspace.Revision(m.state.LastToken()); now < last || m.Doubt() != nil || m.Quiet() {
		return 0, 0, false
	}
	count, none = m.state.Keyspace().IsFirst(last, i)
	return now, count, none
}
