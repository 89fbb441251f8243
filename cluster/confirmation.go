package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// The dashboard, lockd top and the metrics show a node's own state, because they must also work
// without a quorum. That state is empty after a restart, and old on a node that is partitioned,
// paused or catching up, even if the node knows a leader. Only a linearizable read proves that it
// is current, so the node records when the last successful one began. It reads only on demand: an
// idle cluster that no client watches does no work for this.

const (
	// confirmInterval is the age at which a caller renews the confirmation.
	confirmInterval = 500 * time.Millisecond
	// confirmTimeout is how long callers wait for a quorum. It is also the age up to which a state
	// is current, unless confirmHeartbeats heartbeat timeouts are longer.
	confirmTimeout    = 3 * time.Second
	confirmHeartbeats = 4
)

// confirmations records the outcome of a node's linearizable reads.
type confirmations struct {
	mu    sync.Mutex // guards the fields below
	at    time.Time  // when the last successful read began
	asked time.Time  // since when callers have waited for a newer one; zero if none has
}

// recordedRead is confirmRead, and records its success. The read's start counts: the process might
// be paused between the quorum's response and the return.
func (n *Node) recordedRead() (*fsm.View, error) {
	began := time.Now()
	view, err := n.confirmRead()
	if err == nil {
		c := &n.confirmations
		c.mu.Lock()
		defer c.mu.Unlock()
		c.at, c.asked = began, time.Time{}
	}
	return view, err
}

// Confirmation reports whether the local state is current. Read the state afterwards.
//
// If the last confirmation is too old, it waits for a new one, so that an idle or slow cluster does
// not look stale. It waits for 3 s at most, and not at all without a leader, or once a quorum has
// failed to respond for that long.
func (n internalNode) Confirmation(ctx context.Context) admin.Confirmation {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	ageMax := max(confirmTimeout, confirmHeartbeats*n.cfg.HeartbeatTimeout)
	for {
		current := n.leadership.Current()
		at := n.confirmations.last()
		//fault:unrestored-state-looks-current false
		if n.machine.InGracePeriod() && n.machine.View().Unrestored() {
			return admin.Confirmation{} // the backup can hold any name that looks free
		}
		if current.ID == "" || n.checkTrusted() != nil {
			return admin.Confirmation{At: at}
		}
		if time.Since(at) < confirmInterval {
			return admin.Confirmation{Current: true, At: at}
		}
		timeout := confirmTimeout - time.Since(n.confirmations.ask())
		read := n.stateReads.join(n.recordedRead)
		//fault:old-state-looks-current true
		if time.Since(at) <= ageMax {
			return admin.Confirmation{Current: true, At: at}
		}
		select {
		case <-read.done:
			if read.err == nil {
				continue
			}
		case <-current.Changed:
			continue
		case <-time.After(timeout):
		case <-ctx.Done():
		}
		return admin.Confirmation{At: at}
	}
}

func (c *confirmations) last() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.at
}

// ask returns since when callers have waited for a newer confirmation.
func (c *confirmations) ask() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.asked.IsZero() {
		c.asked = time.Now()
	}
	return c.asked
}
