package cluster

import (
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// lockTimings adds up the timings of the entries that this process has proposed. An entry has one
// proposer, so it counts at most once in the cluster, however often nodes replay it.
type lockTimings struct {
	mu           sync.Mutex // guards the fields below
	waits, holds admin.LockHistogram
}

func (l *lockTimings) add(t fsm.Timings) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waits.Buckets[0] += uint64(t.Granted - len(t.Waits))
	for _, d := range t.Waits {
		l.waits.Observe(time.Duration(d))
	}
	for _, d := range t.Holds {
		l.holds.Observe(time.Duration(d))
	}
}

func (l *lockTimings) read() (waits, holds admin.LockHistogram) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.waits, l.holds
}
