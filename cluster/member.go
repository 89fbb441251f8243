package cluster

import (
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// Raft's configuration is the one table of members: who they are, where they are, and who votes. It is adopted when it is appended, and
// comes back with the log after a restart. A second table, in the state, would only be as new as the last snapshot then.

// voterTimeout bounds how long raft's main loop may take to accept a change of the membership.
const voterTimeout = 5 * time.Second

// configuration returns raft's latest configuration here, committed or not. It must not be changed.
func (n *Node) configuration() raft.Configuration {
	r := n.started.Load()
	if r == nil {
		return raft.Configuration{}
	}
	f := r.GetConfiguration() // from memory
	if f.Error() != nil {
		return raft.Configuration{}
	}
	return f.Configuration()
}

func (n *Node) members() []member.Member { return member.Members(n.configuration()) }

// member returns the member with an id. There is never more than one.
func (n *Node) member(id string) (m member.Member, known bool) {
	for _, s := range n.configuration().Servers {
		if at := member.ParsePlace(s.Address); at.ID == id {
			return member.Member{Place: at, Voter: s.Suffrage == raft.Voter}, true
		}
	}
	return member.Member{}, false
}

// isMember tells whether a node is a member, with this data directory.
func (n *Node) isMember(who member.Ref) bool { return n.isServer(who.String()) }

func (n *Node) isServer(id string) bool {
	return slices.ContainsFunc(n.configuration().Servers, func(s raft.Server) bool { return string(s.ID) == id })
}

// locate returns where raft finds a server.
func (n *Node) locate(id raft.ServerID) (at member.Place, known bool) {
	who := member.ParseRef(string(id))
	at, known = n.peers.Locate(who.ID)
	return at, known && at.Ref == who
}

// memberAddresses returns the addresses of the other members, as far as they are known here.
func (n *Node) memberAddresses() []string {
	var all []string
	for _, m := range n.members() {
		if m.ID != n.cfg.ID {
			at, _ := n.peers.Locate(m.ID)
			all = append(all, at.Address)
		}
	}
	return all
}

// hints returns the addresses that gossip knows; nil without gossip.
func (n *Node) hints() []string {
	if n.gossip == nil {
		return nil
	}
	return n.gossip.Addresses()
}

// votes tells whether a node is a voter, with this data directory.
func (n *Node) votes(who member.Ref) bool {
	return slices.ContainsFunc(n.voters(), func(m member.Member) bool { return m.Ref == who })
}

func (n *Node) voters() []member.Member {
	return slices.DeleteFunc(n.members(), func(m member.Member) bool { return !m.Voter })
}

// onlyVoter tells whether no other node is a voter.
func (n *Node) onlyVoter() bool {
	return !slices.ContainsFunc(n.voters(), func(m member.Member) bool { return m.ID != n.cfg.ID })
}

// forming tells whether this node is founding a cluster, and has not added a majority of the founding nodes yet. At first it is the only
// voter: what it acknowledged to a client would be on one disk only, and lost with it. It adds nobody, not even itself, before the log has what
// the cluster begins with (begin). After a backup was restored, no client is served either for a while.
func (n *Node) forming() bool {
	if !n.formed.Load() && n.identity.Record().Formed() {
		n.formed.Store(true) // for good, and without the lock of the identity
	}
	return !n.formed.Load() || n.machine.Quiet()
}

// self is this node, with its data directory.
func (n *Node) self() member.Ref { return n.identity.Record().Ref }

// bootstrap creates a cluster with this node as its only member. It may be called again.
func (n *Node) bootstrap() error {
	at := member.Place{Ref: n.self(), Address: n.address}
	err := n.raft.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: at.Server(), Address: at.Raft()}}}).Error()
	if errors.Is(err, raft.ErrCantBootstrap) {
		return nil
	}
	return err
}
