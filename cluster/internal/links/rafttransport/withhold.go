package rafttransport

import (
	"slices"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
)

// A member gets the entry by which it loses its vote, or is removed, only when that is committed. Otherwise there may be no leader:
//
//	a leads a, b, c and d, and takes d's vote. The entry is on the disks of a and d when a is lost.
//
// For b and c, three of four votes are needed, and d refuses its vote, because its log is longer; d itself does not campaign, since it has no
// vote by its own log. (In Raft it does, see Ongaro's thesis, 4.2.2; in hashicorp/raft it does not.) To commit the entry, d is not needed.

// errWithheld makes raft try again, after some hundredths of a second.
const errWithheld = hashilog.Expected("a change that takes the vote of this member is not committed yet")

// withholds tells whether a request has an entry that a member must not have yet. Of earlier terms, who is a voter by now gets all, since it may
// be needed to commit them. (In its own term a leader changes the members only when the change before is committed; and it sends a change before
// its latest configuration has that.)
func (t *Transport) withholds(id raft.ServerID, q *raft.AppendEntriesRequest) bool {
	return slices.ContainsFunc(q.Entries, func(e *raft.Log) bool {
		return e.Type == raft.LogConfiguration && e.Index > q.LeaderCommitIndex &&
			!votes(id, raft.DecodeConfiguration(e.Data)) && (e.Term == q.Term || !votes(id, t.layer.Configuration()))
	})
}

func votes(id raft.ServerID, in raft.Configuration) bool {
	return slices.ContainsFunc(in.Servers, func(s raft.Server) bool { return s.ID == id && s.Suffrage == raft.Voter })
}
