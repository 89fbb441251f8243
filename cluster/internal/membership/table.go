package membership

import (
	"slices"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// A Table reads the members from this node's latest Raft configuration, committed or not. Raft
// adopts a configuration when it is appended and recovers it from the log on restart; a copy in the
// state machine would then be only as recent as the last snapshot. No method blocks.
type Table struct {
	// Raft returns nil until Raft has started. Until then there are no members.
	Raft func() *raft.Raft
}

// Configuration returns the latest configuration, which the caller must not modify.
func (t Table) Configuration() raft.Configuration {
	if r := t.Raft(); r != nil {
		if f := r.GetConfiguration(); f.Error() == nil {
			return f.Configuration()
		}
	}
	return raft.Configuration{}
}

// Members returns the voters and the non-voters.
func (t Table) Members() []member.Member { return member.Members(t.Configuration()) }

// Voters returns the members that vote.
func (t Table) Voters() []member.Member {
	return slices.DeleteFunc(t.Members(), func(m member.Member) bool { return !m.Voter })
}

// Member returns the member with the given ID. IDs are unique within a configuration.
func (t Table) Member(id string) (_ member.Member, ok bool) {
	for _, s := range t.Configuration().Servers {
		if at := member.ParseServerAddress(s.Address); at.ID == id {
			return member.Member{ServerAddress: at, Voter: s.Suffrage == raft.Voter}, true
		}
	}
	return member.Member{}, false
}

// IsMember reports whether the node is a member with this data directory.
func (t Table) IsMember(who member.Ref) bool { return t.IsServer(who.String()) }

// IsServer is IsMember for a Ref in its string form, which is Raft's server ID.
func (t Table) IsServer(id string) bool {
	return slices.ContainsFunc(t.Configuration().Servers, func(s raft.Server) bool { return string(s.ID) == id })
}

// IsVoter reports whether the node is a voter with this data directory.
func (t Table) IsVoter(who member.Ref) bool {
	return slices.ContainsFunc(t.Voters(), func(m member.Member) bool { return m.Ref == who })
}
