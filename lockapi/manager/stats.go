package manager

import (
	"errors"
	"math/bits"
	"time"

	"github.com/lockd-io/lockd/lockapi"
)

// Stats are a manager's statistics since its creation.
type Stats struct {
	Locks map[string]LockStats // by registered name
	Total LockStats            // the sum of Locks, so an acquire of two locks counts twice
}

// LockStats are the statistics of one lock. The field tags give the type and name of the metric
// that package manager/prometheus exports.
type LockStats struct {
	Held    int `gauge:"lockd_manager_held" help:"Grants that have been neither released nor lost."`
	Waiting int `gauge:"lockd_manager_waiting" help:"Acquires in progress: queued, or awaiting a response."`

	Acquisitions uint64 `counter:"lockd_manager_acquisitions_total" help:"Successful acquires."`
	Contentions  uint64 `counter:"lockd_manager_contentions_total" help:"Acquires that had to wait in the queue, granted or not."`
	Timeouts     uint64 `counter:"lockd_manager_timeouts_total" help:"Acquires that timed out or found the lock held."`
	Failures     uint64 `counter:"lockd_manager_failures_total" help:"Acquires that failed for another reason."`
	// including by closing the client
	Releases uint64 `counter:"lockd_manager_releases_total" help:"Grants that were released."`
	Lost     uint64 `counter:"lockd_manager_lost_total" help:"Grants that were lost, even if only during an outage."`

	// from the request to the service
	WaitTime Histogram `histogram:"lockd_manager_wait_seconds" help:"Time until the grant, for successful acquires."`
	HoldTime Histogram `histogram:"lockd_manager_hold_seconds" help:"Time from the grant until its release or loss."`
}

// Stats returns a consistent snapshot of the statistics.
func (m *Manager) Stats() Stats {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := Stats{Locks: make(map[string]LockStats, len(m.locks))}
	for name, l := range m.locks {
		s.Locks[name] = l.counts
		s.Total.add(&l.counts)
	}
	return s
}

// count updates the locks' statistics.
func (m *Manager) count(locks []*lock, change func(*LockStats)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, l := range locks {
		change(&l.counts)
	}
}

// record counts an acquire whose context has the error ended.
func (c *LockStats) record(r lockapi.Report, ended error) {
	switch {
	case r.Outcome == lockapi.OutcomeLost:
		return // counted with the releases, so that each grant ends exactly once
	case r.Outcome == lockapi.OutcomeAcquired:
		c.Held++
		c.Acquisitions++
		c.WaitTime.observe(r.Wait)
	case r.Outcome == lockapi.OutcomeNotAcquired, errors.Is(r.Err, ended):
		c.Timeouts++
	default:
		c.Failures++
	}
	c.Waiting--
	if r.Queued {
		c.Contentions++
	}
}

func (c *LockStats) ended(after time.Duration, lost bool) {
	c.Held--
	if lost {
		c.Lost++
	} else {
		c.Releases++
	}
	c.HoldTime.observe(after)
}

func (c *LockStats) add(other *LockStats) {
	c.Held += other.Held
	c.Waiting += other.Waiting
	c.Acquisitions += other.Acquisitions
	c.Contentions += other.Contentions
	c.Timeouts += other.Timeouts
	c.Failures += other.Failures
	c.Releases += other.Releases
	c.Lost += other.Lost
	c.WaitTime.add(&other.WaitTime)
	c.HoldTime.add(&other.HoldTime)
}

// histogramBuckets is the number of bounded buckets. The bounds grow by a factor of four from 1 ms,
// about the latency of an acquire, to 70 minutes.
const histogramBuckets = 12

// A Histogram is a distribution of durations.
type Histogram struct {
	// Buckets[i] counts the durations greater than Bound(i-1) and up to Bound(i). They are not
	// cumulative. The last bucket counts those greater than all bounds.
	Buckets [histogramBuckets + 1]uint64
	// Sum is the sum of all durations.
	Sum time.Duration
}

// Bound returns the upper bound of a bucket: 1 ms, 4 ms, 16 ms and so on. It returns 0 for the last
// bucket, which is unbounded.
func (Histogram) Bound(bucket int) time.Duration {
	if bucket < 0 || bucket >= histogramBuckets {
		return 0
	}
	return time.Millisecond << (2 * bucket)
}

// Count returns the number of durations.
func (h Histogram) Count() uint64 {
	sum := uint64(0)
	for _, n := range h.Buckets {
		sum += n
	}
	return sum
}

func (h *Histogram) observe(d time.Duration) {
	bucket := 0
	if d > time.Millisecond {
		bucket = min((bits.Len64(uint64((d-1)/time.Millisecond))+1)/2, histogramBuckets)
	}
	h.Buckets[bucket]++
	h.Sum += d
}

func (h *Histogram) add(other *Histogram) {
	for i, n := range other.Buckets {
		h.Buckets[i] += n
	}
	h.Sum += other.Sum
}
