package raftpatch

import (
	"slices"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
)

// A member receives the entry that demotes or removes it only after that entry is committed.
// Otherwise the cluster could be left without a leader:
//
//	a leads a, b, c and d, and demotes d. The entry is stored on a and d when a is lost.
//
// b and c need three of four votes, and d refuses its vote because its log is longer. d does not
// campaign either, since its own log says that it is a non-voter. (In the Raft algorithm it does,
// see Ongaro's thesis, 4.2.2; in hashicorp/raft it does not.) d is not needed to commit the entry.

// errWithheld makes Raft retry after tens of milliseconds.
const errWithheld = hashilog.Expected("the change that demotes or removes this member is not committed yet")

// withholds reports whether a request contains an entry that the member must not receive yet. A
// current voter receives all entries from earlier terms, since it might be needed to commit them.
// (In its own term, a leader changes the membership only after the previous change is committed,
// and it sends a change before its latest configuration reflects it.)
func (t *Transport) withholds(id raft.ServerID, q *raft.AppendEntriesRequest) bool {
	return slices.ContainsFunc(q.Entries, func(e *raft.Log) bool {
		return e.Type == raft.LogConfiguration && e.Index > q.LeaderCommitIndex &&
			!votes(id, raft.DecodeConfiguration(e.Data)) && (e.Term == q.Term || !votes(id, t.layer.Members.Configuration()))
	})
}
