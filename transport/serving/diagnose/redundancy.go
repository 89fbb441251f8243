package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// A cluster tolerates the loss of a voter if a quorum of the others can all connect to each other.
// Fewer links might do, but only under the right leader, and nothing chooses that one.

// A brokenLink is a pair of voters of which one cannot connect to the other.
type brokenLink struct {
	from, to string
	admin.LinkCheck
}

// brokenLinks returns each broken link among the given voters once.
func brokenLinks(voters []*Member) (all []brokenLink) {
	for i, a := range voters {
		for _, b := range voters[i+1:] {
			link := brokenLink{a.ID, b.ID, a.Health.LinkChecks[b.ID]}
			back := brokenLink{b.ID, a.ID, b.Health.LinkChecks[a.ID]}
			if link.Fault == "" || link.Fault == admin.LinkConnect && back.Fault == admin.LinkTLS { // it says more
				link = back
			}
			//fault:broken-links-ignored false
			if link.Fault != "" {
				all = append(all, link)
			}
		}
	}
	return all
}

func (l brokenLink) describe() (problem, remedy string) {
	switch l.Fault {
	case admin.LinkTLS:
		return fmt.Sprintf("%s cannot connect to %s with TLS (%s)", l.from, l.to, l.Error),
			"correct the CA files or certificates of these nodes, which reload them (" +
				docs.At + "docs/operate/access.md#renew-certificates)"
	case admin.LinkLarge:
		return fmt.Sprintf("%s connects to %s, but cannot exchange a large message, as with a wrong MTU (%s)",
				l.from, l.to, l.Error),
			"set both hosts' MTU to what the network between them carries, unless a link or a host is merely overloaded"
	default:
		return fmt.Sprintf("%s cannot connect to %s (%s)", l.from, l.to, l.Error),
			"check the firewall rules, routes and MTU between these nodes"
	}
}

// hasQuorumWithout reports whether, without the node id, a quorum of the candidates can all connect
// to each other.
func (s *Survey) hasQuorumWithout(id string, candidates []*Member) bool {
	voters, _ := s.voters()
	rest := without(id, candidates)
	if len(rest) <= voters/2 {
		return false
	}
	broken := brokenLinks(rest)
	// A quorum must do without one end of any broken link.
	return broken == nil || s.hasQuorumWithout(broken[0].from, rest) || s.hasQuorumWithout(broken[0].to, rest)
}

func without(id string, all []*Member) []*Member {
	return slices.DeleteFunc(slices.Clone(all), func(m *Member) bool { return m.ID == id })
}

func (s *Survey) runningVoters() (all []*Member) {
	for i := range s.members {
		if m := &s.members[i]; m.Voter && !s.isDown(m) {
			all = append(all, m)
		}
	}
	return all
}

func redundancy(s *Survey) []Finding {
	return append(ofCluster(tooFewVoters)(s), missingLinks(s)...)
}

// tooFewVoters ignores a single node with manual membership, which is a deliberate choice.
func tooFewVoters(s *Survey) (problem, remedy string) {
	remedy = "add a third node (lockd members add --help)"
	if s.isFleet() {
		remedy = "run at least three replicas on different hosts, configured for at least three voters"
	}
	switch voters, alive := s.voters(); {
	case alive < voters: // nodesDown or noQuorum reports that
	case voters == 1 && s.isFleet():
		return "only one voter: if it crashes, the fleet loses quorum", remedy
	case voters == 2:
		return "only two voters: if either fails, the cluster loses quorum", remedy
	}
	return "", ""
}

func missingLinks(s *Survey) (all []Finding) {
	running := s.runningVoters()
	broken := brokenLinks(running)
	if broken == nil {
		return nil
	}
	var needed []string
	for _, m := range running {
		if !s.hasQuorumWithout(m.ID, running) {
			needed = append(needed, m.ID)
		}
	}
	for _, link := range broken {
		problem, remedy := link.describe()
		if needed != nil {
			problem += "; if " + strings.Join(needed, " or ") + " stops, the cluster loses quorum"
		}
		all = append(all, Finding{Problem: problem, Remedy: remedy})
	}
	return all
}
