package raftpatch

import (
	"slices"

	"github.com/hashicorp/raft"
)

// In the Raft algorithm, a node votes for any candidate whose log is at least as up to date as its
// own, even one that is not in its configuration (Ongaro's thesis, 4.1). hashicorp/raft rejects
// such a candidate, which can leave the cluster leaderless forever
// (test/external/findings/raft-new-voter-is-refused.sh):
//
//	n1 is down. n3 is promoted to voter by an entry that n2 and n3 have. n2 is lost permanently,
//	and n1 returns.
//
// n1 and n3 are a quorum with intact disks. But n1 cannot lead, since it lacks that entry, and it
// rejects n3, whose promotion it has not seen. So the transport presents every candidate as a known
// voter, and Raft judges it only by its log and term. The vote is still recorded under the
// candidate's own address.
//
// A removed or demoted server gains nothing from this. Either its log ends before that entry, which
// a quorum has, or it knows that it has no vote, and requests none (checkEligible).

// presentAsVoter makes Raft judge a candidate only by its log and term.
func (t *Transport) presentAsVoter(rpc raft.RPC) {
	switch q := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		q.ID = t.anyVoter()
	case *raft.RequestPreVoteRequest:
		q.ID = t.anyVoter()
	}
}

func (t *Transport) anyVoter() []byte {
	for _, s := range t.layer.Members.Configuration().Servers {
		if s.Suffrage == raft.Voter {
			return []byte(s.ID)
		}
	}
	return nil
}

// votes reports whether a server is a voter in a configuration.
func votes(id raft.ServerID, in raft.Configuration) bool {
	return slices.ContainsFunc(in.Servers, func(s raft.Server) bool { return s.ID == id && s.Suffrage == raft.Voter })
}

// quorum returns the size of a majority of a configuration's voters.
func quorum(of raft.Configuration) int {
	voters := 0
	for _, s := range of.Servers {
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	return voters/2 + 1
}
