//go:build linux

package ticks

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/internal/testing/servers"
	"github.com/lockd-io/lockd/internal/testing/testsize"
	"github.com/lockd-io/lockd/jepsen"
)

func TestConformance(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	// These cases read or change JSON lines, and both clients speak gRPC.
	needJSON := []string{"job-declared", "job-lost-response", "job-release-fails", "job-stale", "job-closed"}
	node := startNode(t)
	for _, c := range []struct {
		name, driver string
		omits        []string
	}{
		// It reads the day fields as cron does, and kills its command when the lock is revoked.
		{"lockd run", servers.Program(t) + "\nrun", []string{"job-days", "job-revoked"}},
		{"Go", "go", []string{"job-arguments"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			cases := slices.DeleteFunc(jepsen.Cases(regexp.MustCompile("^job-")), func(name string) bool {
				return slices.Contains(c.omits, name) || slices.Contains(needJSON, name)
			})
			suite := jepsen.Conformance{
				Command: os.Args[:1], Env: []string{driverVariable + "=" + c.driver}, Prefix: c.name + "/",
				Cluster: node.backend, Endpoints: []string{node.address},
				Only: regexp.MustCompile("^(" + strings.Join(cases, "|") + ")$"),
			}
			result, err := suite.Run(t.Context(), nil)
			require.NoError(t, err)
			for _, r := range result.Cases {
				if r.Outcome != jepsen.Pass {
					t.Errorf("%s is %s; want a pass: %s\n%s", r.Case, r.Outcome, r.Detail, strings.Join(r.Exchange, "\n"))
				}
			}
		})
	}
}
