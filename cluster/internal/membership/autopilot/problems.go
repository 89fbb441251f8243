package autopilot

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A problem is a lasting fault that an operator should repair, even if locks are granted. Its text
// is "what: details". Logs and lockd doctor show it.

// namedMax is how many replicas or addresses the problems of one kind name.
const namedMax = 5

// OwnProblems returns the problems that keep this replica out of its fleet.
func (s *State) OwnProblems() (all []string) {
	own := s.Report()
	if why := s.ownUnsoundness(); why != "" && s.isLasting(&own, s.attachedAt) {
		all = append(all, "this replica cannot take a vote: "+why)
	}
	if why := s.sharing(); why != "" {
		all = append(all, why)
	}
	if why := s.duplication(); why != "" {
		all = append(all, why)
	}
	if why := s.rejection(); why != "" {
		all = append(all, why)
	}
	if why := s.tooOld(); why != "" {
		all = append(all, why)
	}
	return all
}

// isLasting reports whether a replica's unsoundness is more than part of its joining or its stop.
// met is when it and the leader first heard from each other.
func (s *State) isLasting(r *ReplicaReport, met time.Duration) bool {
	restarted := !r.Reached && r.Uptime <= deadAfter*s.Interval // so the leader must reach it again
	return r.Leaving == staying && !r.Stopping && !restarted && !s.within(met, deadAfter)
}

// fleetProblems returns the problems that the leader sees. It compares who reports with who is
// listed, once discovery has had time to follow.
func (s *State) fleetProblems(f *fleet) (all []string) {
	reports, lastListed := s.reporting(), s.lastListed()
	var omitted, silent []string
	for _, r := range f.replicas {
		c := reports[r.Ref]
		if r.Ref == s.Self {
			c = &contact{ReplicaReport: s.Report(), at: s.now}
		}
		if c == nil || !s.isPresent(c) {
			continue
		}
		if r.Unsound != "" && r.Ref != s.Self && s.isLasting(&c.ReplicaReport, max(c.since, s.term.began)) {
			all = append(all, fmt.Sprintf("replica %s cannot take a vote: %s", r.ID, r.Unsound))
		}
		if c.Uptime > listingLag*s.Interval && !s.listedWithin(max(lastListed(r), s.awake), viewFor) {
			omitted = append(omitted, r.ID+" at "+r.Address)
		}
	}
	for _, address := range s.others() {
		heard := max(s.discovery.listings[address].since, s.term.began)
		if c := s.contacts[address]; c != nil {
			heard = max(heard, c.at)
		}
		if !s.within(heard, listingLag) {
			silent = append(silent, address)
		}
	}
	slices.Sort(all)
	all = all[:min(len(all), namedMax)]
	switch err := s.lookupFailure(); {
	case len(omitted) > 0 && err != nil:
		all = append(all, fmt.Sprintf("discovery fails, so new replicas might not find the cluster: %v", err))
	case len(omitted) > 0:
		all = append(all, "discovery omits running replicas, so new ones might form a second cluster: "+some(omitted))
	}
	if len(silent) > 0 {
		all = append(all, "discovery lists addresses without a replica, which would prevent a new cluster from forming: "+
			some(silent))
	}
	return all
}

// some joins the first few of a list.
func some(all []string) string {
	slices.Sort(all)
	if len(all) > namedMax {
		all = append(all[:namedMax], fmt.Sprintf("and %d more", len(all)-namedMax))
	}
	return strings.Join(all, ", ")
}

// newProblems returns the problems whose kind is not among the earlier ones.
func newProblems(earlier, now []string) []string {
	kind := func(problem string) string {
		what, _, _ := strings.Cut(problem, ": ")
		return what
	}
	return slices.DeleteFunc(slices.Clone(now), func(problem string) bool {
		return slices.ContainsFunc(earlier, func(known string) bool { return kind(known) == kind(problem) })
	})
}
