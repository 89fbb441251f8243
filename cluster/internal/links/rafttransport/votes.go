package rafttransport

import "github.com/hashicorp/raft"

// Raft's rule is that a node votes for any candidate whose log is as complete as its own, also for one that is no member as far as this node
// knows (Ongaro's thesis, 4.1). hashicorp/raft refuses such a candidate, and then there may never be a leader again (findings/raft-new-voter-is-refused.sh):
//
//	n1 is down. n3 gets a vote, by an entry that n2 and n3 have. n2 is lost for good, and n1 comes back.
//
// n1 and n3 are a majority of sound disks. n1 cannot lead, since it lacks that entry; and it refuses n3, of whose vote it has not heard.
// So here a candidate is presented as a voter, whom raft then judges by its log and its term. It is still remembered by its own address.
//
// A disk that was removed wins nothing by that: its log ends before the entry that removed it, which a majority has.

// present lets raft judge a candidate by its log alone.
func (t *Transport) present(rpc raft.RPC) {
	switch q := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		q.ID = t.anyVoter()
	case *raft.RequestPreVoteRequest:
		q.ID = t.anyVoter()
	}
}

func (t *Transport) anyVoter() []byte {
	for _, s := range t.layer.Configuration().Servers {
		if s.Suffrage == raft.Voter {
			return []byte(s.ID)
		}
	}
	return nil
}
