package report

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
)

func TestFleet(t *testing.T) {
	const s = int64(1e9)
	html := written(t, Page{
		Verdict: verdict.Violated, Holds: true,
		History: HoldsOf([]history.Hold{
			{Client: 1, Name: "a", Token: 7, From: s, To: 4 * s}, {Client: 2, Name: "a", Token: 8, From: 3 * s, To: 9 * s},
		}),
		Findings: []string{"an overlap"}, Evidence: map[string][]int{"an overlap": {2, 1}},
		Faults:   []Fault{{Name: "deploy", Target: "r1", Begin: 2 * s, End: 7 * s, Impact: "1 lock lost"}},
		Replicas: []Process{{"r1", 0, s, 4 * s}, {"r2", 2 * s, 3 * s, 9 * s}, {"r3", 5 * s, 6 * s, 9 * s}},
		Clusters: []Cluster{{"c1", s, 9 * s}},
	})
	for _, want := range []string{
		"3 replicas with an embedded node, at most 2 at a time, formed 1 cluster",
		"r3 runs from 5.0 s to 9.0 s", "cluster c1 granted locks", "1 lock lost",
		"Client 1 holds the lock &#34;a&#34; with token 7.", "Client 2 holds the lock", "Fault: deploy (r1)",
	} {
		assert.Contains(t, html, want)
	}
	assert.NotContains(t, html, "does not serve", "a replica that has left is not down")
}
