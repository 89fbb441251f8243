package rafttransport

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/internal/wait"
)

// raft limits a message by its number of entries alone, so that the limit must be low: an entry can have 256 KiB (storage.RaftOptions). And
// a pipeline sends one message each time that the leader appends, or every 50 to 100 ms if it does not. A follower that has to catch up
// would get 215 entries a second; and if its acknowledgment is needed to commit, no entry is appended meanwhile.
//
// So a message to a member whose log probably matches gets as many of the next entries as fit. raft continues
// after the last entry of the request, no matter which side added it.

const (
	// fillBytes limits the size of a message that is filled: a follower answers the next heartbeat after it has written all of it.
	fillBytes = 1 << 20
	// fillEntries limits their number: raft's main loop there waits if its state machine is 2,048 entries behind.
	fillEntries = 1024
	// takeoverWait is how long a noop waits for the takeover at most. It takes a millisecond, or some on a
	// busy machine.
	takeoverWait = 20 * time.Millisecond
)

// fill adds the entries that follow those of a request. It stops before a change of the members, which may have to wait: see withholds.
//
// A leader appends two entries at the beginning of its term: raft's noop, and a moment later its takeover, before which
// it serves nobody. A noop waits for that moment, so that both cost a follower one fsync.
func (t *Transport) fill(q *raft.AppendEntriesRequest) {
	t.fillUpTo(t.layer.LastIndex(), q)
	for began := time.Now(); t.endsWithNoop(q) && time.Since(began) < takeoverWait; {
		if !wait.For(t.layer.ctx, nil, takeoverWait/20) || !t.layer.Leads(q.Term) {
			return
		}
		t.fillUpTo(t.layer.LastIndex(), q)
	}
}

func (t *Transport) fillUpTo(last uint64, q *raft.AppendEntriesRequest) {
	size := 0
	for _, e := range q.Entries {
		size += len(e.Data)
	}
	for next := q.PrevLogEntry + uint64(len(q.Entries)) + 1; next <= last && size < fillBytes && len(q.Entries) < fillEntries; next++ {
		e := new(raft.Log)
		if t.layer.Entry(next, e) != nil || e.Type == raft.LogConfiguration {
			return
		}
		q.Entries, size = append(q.Entries, e), size+len(e.Data)
	}
}

// endsWithNoop reports whether the last entry of a request is the first one of its term.
func (t *Transport) endsWithNoop(q *raft.AppendEntriesRequest) bool {
	n := len(q.Entries)
	return n > 0 && q.Entries[n-1].Type == raft.LogNoop && q.Entries[n-1].Term == q.Term
}

// isLevel reports whether a member has all entries but those of one message, as far as this node knows.
func (t *Transport) isLevel(id raft.ServerID) bool {
	return t.layer.LastIndex() <= t.layer.follower(id).matched+fillEntries
}
