package raftpatch

import "github.com/hashicorp/raft"

// Raft repeats a request that has failed with the same entries. If the link to a member rarely
// carries that much without an interruption, the member never catches up. So each member has a
// budget for the bytes in a request, which shrinks after a failure, and grows after a success.

const (
	// budgetMax is every member's first budget. A follower responds to the next heartbeat only
	// after it has written the whole request.
	budgetMax = 1 << 20
	// A failure halves the budget budgetCutStep times, up to a total of budgetCutsMax, which leaves
	// 4 KiB. A success undoes one halving.
	budgetCutStep, budgetCutsMax = 2, 8
	// entryOverhead is about what Raft's encoding adds to an entry's data, in bytes.
	entryOverhead = 64
)

// budget returns the member's budget, in bytes.
func (c followerState) budget() int { return budgetMax >> c.budgetCuts }

func (c *followerState) cutBudget() {
	//fault:retry-sends-as-much skip
	c.budgetCuts = min(c.budgetCuts+budgetCutStep, budgetCutsMax)
}

func (c *followerState) growBudget() { c.budgetCuts = max(c.budgetCuts-1, 0) }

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
