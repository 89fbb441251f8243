//go:build linux

package scheduledjobs

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// lockd run passes the conformance cases about jobs. TestLanguages in test/system has the rest.
func TestConformance(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	// It reads the day fields as cron does, and terminates its command when the lock is lost, which
	// is never a success. It has no client to close.
	omitted := []string{
		"job-days", "job-revoked", "job-expired", "job-result-first", "job-close-ends-waits", "job-outlasts-close",
	}
	cases := slices.DeleteFunc(jepsen.Cases(regexp.MustCompile("^job-")), func(name string) bool {
		return slices.Contains(omitted, name)
	})
	node := startNode(t)
	suite := jepsen.Conformance{
		Command: os.Args[:1], Env: []string{driverVariable + "=" + servers.Program(t) + "\nrun"}, Prefix: "lockd run/",
		Cluster: node.backend, Endpoints: []string{node.address},
		Only: regexp.MustCompile("^(" + strings.Join(cases, "|") + ")$"),
	}
	result, err := suite.Run(t.Context(), nil)
	require.NoError(t, err)
	require.Positive(t, result.Count(jepsen.Pass))
	for _, r := range result.Cases {
		if r.Outcome != jepsen.Pass && r.Outcome != jepsen.NotApplicable {
			t.Errorf("%s is %s; want a pass: %s\n%s", r.Case, r.Outcome, r.Detail, strings.Join(r.Exchange, "\n"))
		}
	}
}
