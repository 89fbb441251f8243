package diagnose

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/jobs"
)

func TestOtherClientsJobsDisplaceNoFinding(t *testing.T) {
	var s Survey
	for i := range findingsMax + 7 {
		s.jobs.Refused = append(s.jobs.Refused, jobs.Problem{Job: fmt.Sprint("a/", i), Text: "rejected"})
	}
	s.jobs.Refused = append(s.jobs.Refused, jobs.Problem{Job: "b/own", Text: "rejected"})
	visibleTo := func(prefix string) []Finding {
		policy := fmt.Sprintf("identities: []\nanyone: [{prefix: %s, rights: [read]}]\n", prefix)
		return Visible(refusedTicks(&s), accesstest.Open(t, policy).Anonymous("test"))
	}
	a, b := visibleTo("a/"), visibleTo("b/")
	require.Len(t, a, findingsMax+1, "the list is not abridged")
	require.Equal(t, "7 more findings of this kind", a[findingsMax].Problem,
		"the list is not abridged")
	require.Len(t, b, 1)
	require.Equal(t, `job "b/own": rejected`, b[0].Problem)
}
