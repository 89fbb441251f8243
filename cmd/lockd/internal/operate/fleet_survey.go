package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/plumbing/operator"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// A survey is what all reachable replicas say. A node checks only that it has no leader itself,
// which is also true on the small side of a partition.
type survey struct {
	replies []operator.Reply // without errors; a replica can appear under several addresses
	failed  []remote.EndpointError
	used    map[string]bool // the addresses that replicas know each other by
	listed  map[string]bool // those of them that discovery lists
}

// surveyFleet asks the endpoints, and then every address that a reply names. It fails if no
// endpoint responds, or if a node withholds its status: that one might be the leader.
func surveyFleet(ctx context.Context, nodes *operator.Client) (*survey, error) {
	s := &survey{used: make(map[string]bool), listed: make(map[string]bool)}
	asked := make(map[string]bool)
	for next := nodes.Endpoints(); len(next) > 0; {
		for _, r := range nodes.StatusOfAll(ctx, next) {
			if isWithheld(r.Err) {
				return nil, fmt.Errorf("cannot check %s: %w", r.Address, r.Err)
			}
			asked[r.Endpoint] = true
			s.add(r)
		}
		next = nil
		for address := range s.used {
			if !asked[address] {
				next = append(next, address)
			}
		}
		slices.Sort(next)
	}
	if len(s.replies) == 0 {
		return nil, operator.AllFailed(s.failed)
	}
	return s, context.Cause(ctx) // after an interrupt, every address looks dead
}

// isWithheld reports whether a request for a status has failed although its node might be running.
func isWithheld(err error) bool {
	//fault:undialed-voter-counts-as-dead operator.ErrNotEndpoint -> lockapi.ErrForbidden
	return errors.Is(err, operator.ErrNotEndpoint) || errors.Is(err, lockapi.ErrForbidden) ||
		errors.Is(err, lockapi.ErrOverloaded) || errors.Is(err, certs.ErrFleetKey)
}

func (s *survey) add(r operator.Reply) {
	if r.Err != nil {
		s.failed = append(s.failed, remote.EndpointError{Endpoint: r.Endpoint, Err: r.Err})
		return
	}
	s.replies = append(s.replies, r)
	if r.Fleet == nil {
		return
	}
	for _, n := range r.Nodes {
		s.used[n.Address] = true
	}
	for _, address := range r.Fleet.Listed {
		s.used[address], s.listed[address] = true, true
	}
}

// judge prints what is missing, and returns the replica at which to declare the loss, or the reason
// not to recover.
func (s *survey) judge(out io.Writer) (best operator.Reply, err error) {
	for _, r := range s.replies {
		switch {
		case r.Fleet == nil:
			return best, fmt.Errorf("the membership of the cluster at %s is manual: see lockd snapshot restore --help",
				r.Address)
		case r.Leader != "":
			return best, fmt.Errorf("the fleet has a quorum: %s at %s names %s as the leader", r.Node, r.Address, r.Leader)
		}
	}
	if err := s.checkReach(); err != nil {
		return best, err
	}
	silent := s.silent()
	for _, f := range silent { // before any refusal, because voters that have moved wait for these too
		fmt.Fprintf(out, "discovery lists %s, which does not respond (%s)\n",
			cli.Printable(f.Endpoint), cli.PrintableLines(f.Err.Error()))
	}
	for _, r := range s.replies {
		if votes, voters := s.votesFor(r); 2*votes > voters {
			return best, fmt.Errorf("%d of %d voters are running, which is a quorum: "+
				"check the network between them, and lockd status at %s", votes, voters, r.Address)
		}
	}
	best = slices.MaxFunc(s.replies, func(a, b operator.Reply) int {
		return cmp.Or(cmp.Compare(s.rank(a), s.rank(b)), compareLogs(a, b))
	})
	if best.ClusterID == "" && len(silent) == 0 {
		return best, fmt.Errorf("no replica that responds knows of a cluster to recover; %s says: %s",
			best.Node, best.Waiting)
	}
	s.printLoss(out, best)
	if best.ClusterID != "" && len(silent) > 0 {
		fmt.Fprintln(out, "the new cluster will wait for the silent addresses, which might have a better log: "+
			"start them, unlist them, or run this command again 10 s later. "+
			"Before you start a host that an earlier recovery has declared dead, delete its data directory")
	}
	return best, nil
}

// checkReach fails if a voter's silence proves nothing, because a live one would be silent too.
func (s *survey) checkReach() error {
	if slices.ContainsFunc(s.replies, func(r operator.Reply) bool { return s.used[r.Endpoint] }) {
		return nil
	}
	for _, f := range s.failed {
		if s.used[f.Endpoint] {
			return fmt.Errorf("could check nothing, because none of the fleet's own addresses responds from here "+
				"(%s: %s): run this command inside the fleet's network, not through a port-forward or a proxy",
				f.Endpoint, f.Err.Error())
		}
	}
	return errors.New("could check nothing, because the replicas know no member, and their discovery lists no " +
		"address: repair discovery (--join, or Join) first")
}

// rank orders replicas by what they know. One that knows the members also knows the longest lease,
// and an address that the fleet does not use might be a load balancer's.
func (s *survey) rank(r operator.Reply) (rank int) {
	for _, good := range []bool{r.ClusterID != "", !r.Fleet.Spare, len(r.Nodes) > 0, s.used[r.Endpoint]} {
		rank *= 2
		if good {
			rank++
		}
	}
	return rank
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

// votesFor counts the voters in a candidate's configuration, and those that run and would elect it.
// Raft refuses a candidate whose log is behind the voter's (section 5.4.1 of the paper), so a stale
// configuration in which the survivors are a quorum does not prevent a recovery.
func (s *survey) votesFor(candidate operator.Reply) (votes, voters int) {
	if candidate.Fleet.Spare || !hasVoter(candidate.Nodes, candidate.Node) {
		return 0, 0
	}
	for _, n := range candidate.Nodes {
		if !n.Voter {
			continue
		}
		voters++
		if r, running := s.member(candidate.ClusterID, n.ID); running && compareLogs(r, candidate) <= 0 {
			votes++
		}
	}
	return votes, voters
}

func hasVoter(members []admin.NodeStatus, id string) bool {
	return slices.ContainsFunc(members, func(n admin.NodeStatus) bool { return n.ID == id && n.Voter })
}

// silent returns the addresses that discovery lists, and that do not respond.
func (s *survey) silent() (all []remote.EndpointError) {
	for _, f := range s.failed {
		responded := func(r operator.Reply) bool { return r.Endpoint == f.Endpoint || r.Address == f.Endpoint }
		if s.listed[f.Endpoint] && !slices.ContainsFunc(s.replies, responded) {
			all = append(all, f)
		}
	}
	return all
}

// printLoss says what a recovery of the best replica's cluster gives up.
func (s *survey) printLoss(out io.Writer, best operator.Reply) {
	for _, n := range best.Nodes {
		if _, running := s.member(best.ClusterID, n.ID); n.Voter && !running {
			fmt.Fprintf(out, "voter %s at %s does not respond\n", cli.Printable(n.ID), cli.Printable(n.Address))
		}
	}
	if len(best.Nodes) == 0 {
		fmt.Fprintln(out, "no replica that responds knows the voters or the leases: a voter that discovery does not "+
			"list was not checked")
	}
	keeps := slices.IndexFunc(s.replies, func(r operator.Reply) bool { return r.Fleet.LastIndex > 0 })
	switch {
	case keeps < 0:
		fmt.Fprintln(out, "no replica that responds has a log: stored values and manual holds vanish, and a job's "+
			"slot can run again")
	case best.Fleet.Spare && best.ClusterID != "":
		fmt.Fprintf(out, "no replica that responds has this cluster's log, but %s has an earlier one's\n",
			cli.Printable(s.replies[keeps].Node))
	default:
		fmt.Fprintf(out, "replica %s at %s has the best log: term %d, index %d\n",
			cli.Printable(best.Node), cli.Printable(best.Address), best.Fleet.LastTerm, best.Fleet.LastIndex)
	}
	for _, r := range s.replies {
		if r.ClusterID != "" && r.ClusterID != best.ClusterID {
			fmt.Fprintf(out, "replica %s waits for another cluster, %s: run this command once for each\n",
				cli.Printable(r.Node), cli.Printable(r.ClusterID))
			return
		}
	}
}
