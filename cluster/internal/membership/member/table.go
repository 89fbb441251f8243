package member

import (
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// A Table reads the members from this node's latest Raft configuration, committed or not. Raft
// adopts a configuration when it is appended and recovers it from the log on restart; a copy in the
// state machine would then be only as recent as the last snapshot. No method blocks.
//
// A node's parts get the table before Raft starts, because Raft needs some of them. Until then it
// has no members.
type Table struct {
	raft atomic.Pointer[raft.Raft]
}

// SetRaft is called once Raft has started.
func (t *Table) SetRaft(r *raft.Raft) { t.raft.Store(r) }

// Raft returns the node's Raft, or nil if it has not started.
func (t *Table) Raft() *raft.Raft { return t.raft.Load() }

// Configuration returns the latest configuration, which the caller must not modify.
func (t *Table) Configuration() raft.Configuration {
	if r := t.Raft(); r != nil {
		if f := r.GetConfiguration(); f.Error() == nil {
			return f.Configuration()
		}
	}
	return raft.Configuration{}
}

// Members returns the voters and the non-voters.
func (t *Table) Members() []Member { return Members(t.Configuration()) }

// Voters returns the members that vote.
func (t *Table) Voters() []Member {
	return slices.DeleteFunc(t.Members(), func(m Member) bool { return !m.Voter })
}

// Member returns the member with the given ID. IDs are unique within a configuration.
func (t *Table) Member(id string) (_ Member, ok bool) {
	for _, s := range t.Configuration().Servers {
		if at := ParseServerAddress(s.Address); at.ID == id {
			return Member{ServerAddress: at, Voter: s.Suffrage == raft.Voter}, true
		}
	}
	return Member{}, false
}

// IsMember reports whether the node is a member with this data directory.
func (t *Table) IsMember(who Ref) bool { return t.IsServer(who.String()) }

// IsServer is IsMember for a Ref in its string form, which is Raft's server ID.
func (t *Table) IsServer(id string) bool {
	return slices.ContainsFunc(t.Configuration().Servers, func(s raft.Server) bool { return string(s.ID) == id })
}

// IsVoter reports whether the node is a voter with this data directory.
func (t *Table) IsVoter(who Ref) bool {
	return slices.ContainsFunc(t.Voters(), func(m Member) bool { return m.Ref == who })
}
