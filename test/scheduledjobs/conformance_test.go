//go:build linux

package scheduledjobs

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/test/conformance"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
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
	cases := slices.DeleteFunc(conformance.Cases(regexp.MustCompile("^job-")), func(name string) bool {
		return slices.Contains(omitted, name)
	})
	node := startNode(t)
	suite := conformance.Suite{
		Program: clientdriver.Options{
			Command: os.Args[:1], Env: []string{driverVariable + "=" + servers.Program(t) + "\nrun"},
		},
		Prefix:  "lockd run/",
		Cluster: node.backend, Endpoints: []string{node.address},
		Only: regexp.MustCompile("^(" + strings.Join(cases, "|") + ")$"),
	}
	results, err := suite.Run(t.Context())
	require.NoError(t, err)
	assert.Equal(t, verdict.Pass, conformance.Verdict(results))
	for _, r := range results {
		if r.Verdict != verdict.Pass && r.Verdict != verdict.NotApplicable {
			t.Errorf("%s is %s; want a pass: %s\n%s", r.Case, r.Verdict, r.Detail, strings.Join(r.Exchange, "\n"))
		}
	}
}
