package diagnose

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit/accesstest"
)

func TestOtherClientsJobsDisplaceNoFinding(t *testing.T) {
	var s Survey
	for i := range findingsMax + 7 {
		s.jobs = append(s.jobs, job.Job{Name: fmt.Sprint("a/", i), Problem: "rejected"})
	}
	s.jobs = append(s.jobs, job.Job{Name: "b/own", Problem: "rejected", Pause: &job.Pause{By: "a secret holder"}})
	visibleTo := func(prefix string) []Finding {
		policy := fmt.Sprintf("identities: []\nanyone: [{prefix: %s, rights: [read]}]\n", prefix)
		return Visible(refusedTicks(&s), accesstest.Open(t, policy).Anonymous("test"))
	}
	a, b := visibleTo("a/"), visibleTo("b/")
	require.Len(t, a, findingsMax+1, fmt.Sprint("want the list abridged; got ", a))
	require.Equal(t, "7 more findings of this kind", a[findingsMax].Problem,
		fmt.Sprint("want the list abridged; got ", a))
	require.Len(t, b, 1, fmt.Sprint("want only its own job, without the holder of its lock; got ", b))
	require.Equal(t, `job "b/own": rejected`, b[0].Problem,
		fmt.Sprint("want only its own job, without the holder of its lock; got ", b))
}
