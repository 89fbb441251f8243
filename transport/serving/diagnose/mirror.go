package diagnose

import (
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/internal/docs"
)

func mirrorProblems(s *Survey) []Finding {
	return slices.Concat(ofNodes(brokenMirror)(s), unmirroredNames(s))
}

func brokenMirror(_ *Survey, m *Member) (problem, remedy string) {
	return m.Health.Mirror, "check that server and --mirror (" + docs.At + "docs/operate/redis-mirror.md); " +
		"while this node leads, locks might not be published"
}

// unmirroredNames has a finding for each name, so that only its readers see it.
func unmirroredNames(s *Survey) (all []Finding) {
	for _, m := range s.responders() {
		for _, t := range m.Health.MirrorTroubles {
			all = append(all, Finding{
				Node: m.ID, Locks: []string{t.Name}, Problem: fmt.Sprintf("%q %s", t.Name, t.Problem),
				Remedy: "check this name's hash in Redis, and the mirror's rights to it " +
					"(" + docs.At + "docs/operate/redis-mirror.md)",
			})
		}
	}
	return all
}
