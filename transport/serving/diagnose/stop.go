package diagnose

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// OKToStop reports whether the cluster would keep granting if the member id vanished. The survey
// must be from Monitor.Examine. The error is backend.ErrInvalid if there is no such member, and
// backend.ErrUnavailable if this node cannot tell.
//
// The verdict rests only on what the remaining voters have just done, so it is right even if this
// node is partitioned or has an old membership.
func (s *Survey) OKToStop(id string) (admin.StopVerdict, error) {
	switch {
	case !s.examined || len(s.status.Nodes) == 0 || s.isFleet() && s.status.Fleet.Spare:
		return admin.StopVerdict{}, fmt.Errorf("%w: node %s cannot examine the cluster: ask a member",
			backend.ErrUnavailable, s.status.Node)
	case !slices.ContainsFunc(s.members, func(m Member) bool { return m.ID == id }):
		return admin.StopVerdict{}, fmt.Errorf("%w: node %s knows no member %.64q: lockd members lists them",
			backend.ErrInvalid, s.status.Node, id)
	}
	reasons := s.reasonsToKeep(id)
	return admin.StopVerdict{Node: id, OK: reasons == nil, Reasons: append([]string{}, reasons...)}, nil
}

// reasonsToKeep returns why the cluster needs the member id, or nil.
func (s *Survey) reasonsToKeep(id string) (reasons []string) {
	if slices.ContainsFunc(s.responders(), func(m *Member) bool { return m.Health.ChangesMembers }) {
		return []string{"a membership change is in progress"}
	}
	var others, fit []*Member
	for i := range s.members {
		m := &s.members[i]
		if !m.Voter || m.ID == id {
			continue
		}
		others = append(others, m)
		if why := s.unfit(m); why != "" {
			reasons = append(reasons, m.ID+": "+why)
		} else {
			fit = append(fit, m)
		}
	}
	if s.hasQuorumWithout(id, fit) {
		return nil
	}
	if voters, _ := s.voters(); len(others) <= voters/2 {
		return []string{"with fewer than three voters, a quorum needs each of them"}
	}
	for _, link := range brokenLinks(without(id, s.runningVoters())) {
		problem, _ := link.describe()
		reasons = append(reasons, problem)
	}
	return reasons
}

// unfit returns why a quorum must not count on a voter, or "".
func (s *Survey) unfit(m *Member) string {
	switch h := &m.Health; {
	case !h.Responded:
		return "no response"
	case m.Leaving || h.Leaving:
		return "it is stopping or leaving"
	case h.Condition.Disk != "":
		return h.Condition.Disk
	case h.Unready != "", h.Unreliable != "":
		return cmp.Or(h.Unready, h.Unreliable)
	case !s.coversVoters(m):
		return "it knows of other voters: the membership is changing"
	}
	return ""
}

// coversVoters reports whether a voter agrees on who votes, and has checked its link to each other.
func (s *Survey) coversVoters(m *Member) bool {
	for _, other := range s.members {
		_, checked := m.Health.LinkChecks[other.ID]
		if other.Voter && (!slices.Contains(m.Health.Voters, other.ID) || !checked && other.ID != m.ID) {
			return false
		}
	}
	voters, _ := s.voters()
	return len(m.Health.Voters) == voters
}
