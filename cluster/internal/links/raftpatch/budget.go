package raftpatch

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/fsm/api"
)

// Raft repeats a request that has timed out, with the same entries and the same timeout. If the
// link to a member needs longer for that request, the member never catches up.
//
// So each member has a budget: the bytes that its link is believed to carry within the timeout. It
// limits the entries in a request. It shrinks when a request times out, and grows when a request
// has used it with time to spare. An entry cannot be split, and a snapshot's writes wait for the
// kernel's buffer, so whatever exceeds the budget gets more time instead.

const (
	// budgetMax is every member's first budget. A follower responds to the next heartbeat only
	// after it has written the whole request.
	budgetMax = 1 << 20
	// budgetMin suits a link of 100 kbit/s. The largest entry then gets eight timeouts.
	budgetMin = 32 << 10
	// entryOverhead is about what Raft's encoding adds to an entry's data, in bytes.
	entryOverhead = 64
)

// budget returns the member's budget, in bytes.
func (c followerState) budget() int { return budgetMax - c.budgetCut }

func (c *followerState) setBudget(bytes int) {
	c.budgetCut = budgetMax - min(max(bytes, budgetMin), budgetMax)
}

// trim removes the entries that follow the one with which a request reaches its budget, and returns
// the size of the others. Raft continues after the request's last entry.
func trim(q *raft.AppendEntriesRequest, budget int) (size int) {
	for i, e := range q.Entries {
		if size >= budget {
			q.Entries = q.Entries[:i]
			break
		}
		size += len(e.Data) + entryOverhead
	}
	return size
}

// A backlog is what a stream has sent since its peer last responded.
type backlog struct {
	mu    sync.Mutex // guards the fields below; a pipeline reads and writes concurrently
	bytes int
	since time.Time
}

// add records a write, and returns the new total.
func (b *backlog) add(bytes int, now time.Time) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.bytes == 0 {
		b.since = now
	}
	b.bytes += bytes
	return b.bytes
}

func (b *backlog) get() (bytes int, since time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.bytes, b.since
}

// take is get, and empties the backlog.
func (b *backlog) take() (bytes int, since time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	bytes, b.bytes = b.bytes, 0
	return bytes, b.since
}

// timeFor returns how long the peer's link may take for this many bytes.
func (s *raftStream) timeFor(bytes int) time.Duration {
	if bytes <= budgetMin { // the common case
		return s.layer.Timeout
	}
	budgets := float64(min(bytes, api.EntrySizeMax)) / float64(s.layer.follower(s.peer).budget())
	return time.Duration(max(1, budgets) * float64(s.layer.Timeout))
}

// mightBeReceiving reports whether the backlog has time left, and the peer is still there.
func (s *raftStream) mightBeReceiving() bool {
	bytes, since := s.backlog.get()
	return bytes > budgetMin && time.Since(since) < s.timeFor(bytes) &&
		time.Since(s.layer.follower(s.peer).contact) < s.layer.Timeout
}

// responded doubles the peer's budget if its link would have carried that in time.
func (s *raftStream) responded() {
	bytes, since := s.backlog.take()
	if bytes < budgetMin/2 || time.Since(since) > s.layer.Timeout/4 {
		return
	}
	s.layer.update(s.peer, func(c *followerState) { c.setBudget(max(c.budget(), 2*bytes)) })
}

// timedOut cuts the peer's budget, unless the backlog was too small to be the cause.
func (s *raftStream) timedOut() {
	if bytes, _ := s.backlog.take(); bytes > budgetMin {
		//fault:retry-sends-as-much skip
		s.layer.update(s.peer, func(c *followerState) { c.setBudget(min(c.budget(), bytes) / 4) })
	}
}
