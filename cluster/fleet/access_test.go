package fleet

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

// The policy restricts a worker, but not the replica. A denial is recorded wherever Config says.
//
//fault:every-fleet-client-is-a-replica
func TestPolicyAndAudit(t *testing.T) {
	const line = `"identity":"mailer".*"names":\["payroll"\],"outcome":"denied"`
	for _, to := range []string{"Logger", "AuditWriter", "AuditFile"} {
		t.Run(to, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				policy, file := filepath.Join(t.TempDir(), "policy.yaml"), filepath.Join(t.TempDir(), "audit.log")
				rules := "identities: [{name: mailer, certificates: [mailer], rules: [{prefix: mail/, rights: [acquire]}]}]\n"
				require.NoError(t, os.WriteFile(policy, []byte(rules), 0o600))
				var written kit.LogBuffer
				f := newTestFleet(t, nil)
				c := f.list()
				c.PolicyFile, c.PublicHandler = policy, false
				want, records := line, written.String
				switch to {
				case "Logger":
					want, records = `identity=mailer .*names=\[payroll\] outcome=denied`, f.log.String
				case "AuditWriter":
					c.AuditWriter = &written
				case "AuditFile":
					c.AuditFile = file
					records = func() string {
						text, _ := os.ReadFile(file)
						return string(text)
					}
				}
				r := f.open(c)[0]
				f.token(r)
				mailer := f.namedWorker(r, "mailer")
				f.acquire(mailer, "mail/1")
				_, err := mailer.Mutex("payroll").Acquire(f.context())
				require.ErrorIs(t, err, lockapi.ErrForbidden)
				kit.WaitFor(t, "the record", func() bool { return regexp.MustCompile(want).MatchString(records()) })
			})
		})
	}
}

// Under a policy, a spare relays no read, so the command must go to a member by itself.
//
//fault:read-stops-at-a-spare
func TestCommandReadsThroughASpare(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		policy := filepath.Join(t.TempDir(), "policy.yaml")
		rules := `identities: [{name: fleet, certificates: [fleet], rules: [{prefix: "", rights: [admin, read]}]}]`
		require.NoError(t, os.WriteFile(policy, []byte(rules+"\n"), 0o600))
		f := newTestFleet(t, func(c *Config) { c.PolicyFile, c.PublicHandler = policy, false })
		all := f.start(6)
		f.awaitShape(all, 3, 2)
		spare := all[slices.IndexFunc(all, func(r *testReplica) bool { return r.status().Fleet.Spare })]
		credentials, err := spare.config.keys().Client("fleet")
		require.NoError(t, err)
		options := remote.Options{Credentials: credentials, Dial: f.host.Dial}
		nodes, err := operator.Open([]string{spare.config.Listen}, options)
		require.NoError(t, err)
		defer nodes.Close()
		_, _, err = operator.Fetch[jsondoc.Clients](f.context(), nodes, "/v1/sessions", "sessions")
		require.NoError(t, err)
	})
}

// namedWorker returns a client with a certificate that a policy can name.
func (f *testFleet) namedWorker(r *testReplica, name string) *lockapi.Client {
	f.t.Helper()
	credentials, err := r.config.keys().Client(name)
	require.NoError(f.t, err)
	b, err := remote.Open([]string{r.config.Listen}, remote.Options{Credentials: credentials, Dial: f.host.Dial})
	require.NoError(f.t, err)
	c, err := lockapi.New(session.WithClock(b, bubble.Clock), lockapi.Options{Logger: r.config.Logger})
	require.NoError(f.t, err)
	f.t.Cleanup(func() {
		_ = c.Close(context.Background())
		_ = b.Close()
	})
	return c
}
