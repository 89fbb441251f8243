package diagnose

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/internal/docs"
)

func mirrorProblems(s *Survey) []Finding {
	return slices.Concat(ofCluster(guardsDiffer)(s), ofNodes(brokenMirror)(s), unmirroredNames(s))
}

// guardsDiffer looks ahead: each new leader replaces the cluster's guard with its own.
func guardsDiffer(s *Survey) (problem, remedy string) {
	groups := s.differences(func(m *Member) string { return "with " + cmp.Or(m.Health.Mirroring.Guard, "no --guard") })
	if groups == "" {
		return "", ""
	}
	return "the guards differ, so after an election lockd and Redis clients might hold the same lock: " + groups,
		"give all nodes the same --mirror, --guard and --guard-hold, and restart those that you change " +
			"(" + docs.At + "docs/operate/redis-mirror.md)"
}

func brokenMirror(_ *Survey, m *Member) (problem, remedy string) {
	return m.Health.Mirror, "check that server and --mirror (" + docs.At + "docs/operate/redis-mirror.md); " +
		"while this node leads, locks might not be published, and guarded ones not granted"
}

// unmirroredNames has a finding for each name, so that only its readers see it.
func unmirroredNames(s *Survey) (all []Finding) {
	for _, m := range s.responders() {
		for _, t := range m.Health.Mirroring.Troubles {
			all = append(all, Finding{
				Node: m.ID, Locks: []string{t.Name}, Problem: fmt.Sprintf("%q %s", t.Name, t.Problem),
				Remedy: "check this name's keys in Redis, and the mirror's rights to them " +
					"(" + docs.At + "docs/operate/redis-mirror.md)",
			})
		}
	}
	return all
}
