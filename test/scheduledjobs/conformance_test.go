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

func TestConformance(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	// These cases read or change JSON lines, and both clients speak gRPC.
	needJSON := []string{"job-declared", "job-lost-response", "job-release-fails", "job-stale", "job-closed"}
	// The other cases about dialing need JSON lines or HTTP/1.1 too. Package remote has their like.
	dialing := []string{
		"name-.*", "lookup-.*", "bad-endpoints", "idle-hung-node", "slow-handshake", "load-balancer", "hedged-dial",
		"proxy-.*", "one-refusal", "close-unreachable",
	}
	node := startNode(t)
	for _, c := range []struct {
		name, driver string
		omits, adds  []string
	}{
		// It reads the day fields as cron does, and terminates its command when the lock is lost,
		// which is never a success. It has no client to close.
		{"lockd run", servers.Program(t) + "\nrun",
			[]string{"job-days", "job-revoked", "job-expired", "job-close-ends-waits", "job-outlasts-close"}, nil},
		// Its functions have no arguments.
		{"Go", "go", []string{"job-arguments"},
			append(dialing, "background-lost", ".*-slew.*")},
	} {
		t.Run(c.name, func(t *testing.T) {
			cases := slices.DeleteFunc(jepsen.Cases(regexp.MustCompile("^job-")), func(name string) bool {
				return slices.Contains(c.omits, name) || slices.Contains(needJSON, name)
			})
			suite := jepsen.Conformance{
				Command: os.Args[:1], Env: []string{driverVariable + "=" + c.driver}, Prefix: c.name + "/",
				Cluster: node.backend, Endpoints: []string{node.address},
				Only: regexp.MustCompile("^(" + strings.Join(append(cases, c.adds...), "|") + ")$"),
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
