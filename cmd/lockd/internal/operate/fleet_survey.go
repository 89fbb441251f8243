package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// A survey is what all reachable replicas say. A node knows only that it has no leader itself,
// which is also true on the small side of a partition.
type survey struct {
	replies []operator.Reply // without errors, best first; a replica can have several addresses
	failed  []remote.EndpointError
	asked   map[string]bool
	listed  map[string]bool   // by discovery
	members map[string]string // their IDs, by address
}

// surveyFleet asks some addresses, and then every one that a reply names, except the dead. It fails
// if none responds, or if a node withholds its status: that one might be the leader.
func surveyFleet(ctx context.Context, nodes *operator.Client, given, dead []string) (*survey, error) {
	s := &survey{asked: make(map[string]bool), listed: make(map[string]bool), members: make(map[string]string)}
	skips := func(address string) bool { return s.asked[address] || slices.Contains(dead, address) }
	for next := slices.DeleteFunc(slices.Clone(given), skips); len(next) > 0; {
		for _, r := range nodes.StatusOfAll(ctx, next) {
			//fault:stranger-speaks-for-a-voter false
			if !s.listed[r.Endpoint] && !slices.Contains(given, r.Endpoint) && s.isStranger(r) {
				r.Err = errors.New("another node has this address now")
			}
			if err := s.add(r); err != nil {
				return nil, err
			}
		}
		next = slices.AppendSeq(slices.Collect(maps.Keys(s.listed)), maps.Keys(s.members))
		next = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(next))), skips)
	}
	if len(s.replies) == 0 {
		return nil, operator.AllFailed(s.failed)
	}
	slices.SortFunc(s.replies, s.compare)
	return s, context.Cause(ctx) // after an interrupt, every address looks dead
}

// isStranger reports whether a member's address leads to another node, such as another fleet's.
func (s *survey) isStranger(r operator.Reply) bool {
	return errors.Is(r.Err, certs.ErrFleetKey) || r.Err == nil && r.Node != s.members[r.Endpoint]
}

// isUsed reports whether a reply is from an address that the replicas know each other by.
func (s *survey) isUsed(r operator.Reply) bool {
	return s.listed[r.Endpoint] || s.members[r.Endpoint] != ""
}

// isWithheld reports whether a request for a status has failed although its node might be running.
func isWithheld(err error) bool {
	//fault:undialed-voter-counts-as-dead operator.ErrNotEndpoint -> lockapi.ErrForbidden
	return errors.Is(err, operator.ErrNotEndpoint) || errors.Is(err, lockapi.ErrForbidden) ||
		errors.Is(err, lockapi.ErrOverloaded) || errors.Is(err, certs.ErrFleetKey)
}

func (s *survey) add(r operator.Reply) error {
	s.asked[r.Endpoint] = true
	switch {
	case isWithheld(r.Err):
		return fmt.Errorf("cannot check %s: %w", r.Address, r.Err)
	case r.Err != nil:
		s.failed = append(s.failed, remote.EndpointError{Endpoint: r.Endpoint, Err: r.Err})
		return nil
	case r.Fleet == nil:
		return refusal("the membership of the cluster at %s is manual: see lockd snapshot restore --help", r.Address)
	}
	s.replies = append(s.replies, r)
	for _, n := range r.Nodes {
		s.members[n.Address] = n.ID
	}
	for _, address := range r.Fleet.Listed {
		s.listed[address] = true
	}
	return nil
}

// checkReach fails if a voter's silence proves nothing, because a live one would be silent too.
func (s *survey) checkReach() error {
	if slices.ContainsFunc(s.replies, s.isUsed) {
		return nil
	}
	return refusal("none of the addresses that discovery (--join, or Join) lists responds from here: " +
		"run this command inside the fleet's network, not through a port-forward, or repair discovery")
}

// running returns how many replicas have responded.
func (s *survey) running() int {
	ids := make(map[string]bool)
	for _, r := range s.replies {
		ids[r.Node] = true
	}
	return len(ids)
}

// compare orders replicas by their logs, and then by whether they know the members, and so their
// longest lease. An address that the fleet does not use might be a load balancer's.
func (s *survey) compare(a, b operator.Reply) int {
	rank := func(r operator.Reply) (rank int) {
		for _, good := range []bool{r.Fleet.LastIndex > 0, !r.Fleet.Spare, len(r.Nodes) > 0, s.isUsed(r)} {
			rank *= 2
			if good {
				rank++
			}
		}
		return rank
	}
	return cmp.Or(cmp.Compare(rank(b), rank(a)), compareLogs(b, a), cmp.Compare(a.Endpoint, b.Endpoint))
}

func compareLogs(a, b operator.Reply) int {
	return cmp.Or(cmp.Compare(a.Fleet.LastTerm, b.Fleet.LastTerm), cmp.Compare(a.Fleet.LastIndex, b.Fleet.LastIndex))
}

// member returns a member's reply, from any address. A replica that has restarted on an empty disk
// has the ID, but not the vote.
func (s *survey) member(cluster, id string) (_ operator.Reply, running bool) {
	for _, r := range s.replies {
		if r.ClusterID == cluster && r.Node == id && !r.Fleet.Spare {
			return r, true
		}
	}
	return operator.Reply{}, false
}

// couldLead reports whether a quorum of the voters in a candidate's configuration runs, and would
// elect it. Raft refuses a candidate whose log is behind the voter's (section 5.4.1 of the paper),
// so a stale configuration in which the survivors are a quorum does not prevent a recovery.
func (s *survey) couldLead(candidate operator.Reply) bool {
	votes, voters, isVoter := 0, 0, false
	for _, n := range candidate.Nodes {
		if !n.Voter {
			continue
		}
		voters++
		isVoter = isVoter || n.ID == candidate.Node
		if r, running := s.member(candidate.ClusterID, n.ID); running && compareLogs(r, candidate) <= 0 {
			votes++
		}
	}
	return isVoter && !candidate.Fleet.Spare && 2*votes > voters
}

// silent returns the addresses without a response that discovery lists, or at which a replica knows
// of a voter that runs nowhere else.
func (s *survey) silent(by operator.Reply) (all []remote.EndpointError) {
	for _, f := range s.failed {
		responded := func(r operator.Reply) bool { return r.Endpoint == f.Endpoint || r.Address == f.Endpoint }
		isMissing := func(n admin.NodeStatus) bool {
			_, running := s.member(by.ClusterID, n.ID)
			return n.Voter && n.Address == f.Endpoint && !running
		}
		matters := s.listed[f.Endpoint] || slices.ContainsFunc(by.Nodes, isMissing)
		if matters && !slices.ContainsFunc(s.replies, responded) {
			all = append(all, f)
		}
	}
	slices.SortFunc(all, func(a, b remote.EndpointError) int { return cmp.Compare(a.Endpoint, b.Endpoint) })
	return slices.CompactFunc(all, func(a, b remote.EndpointError) bool { return a.Endpoint == b.Endpoint })
}
