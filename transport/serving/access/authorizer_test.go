package access

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// openAuthorizer returns an authorizer with a policy, or without one if policy is empty.
func openAuthorizer(t testing.TB, policy string) *Authorizer {
	t.Helper()
	o := Options{}
	if policy != "" {
		o.Policy = filepath.Join(t.TempDir(), "policy.yaml")
		require.NoError(t, os.WriteFile(o.Policy, []byte(policy), 0o600))
	}
	a, err := Open(o)
	require.NoError(t, err)
	t.Cleanup(a.Close)
	return a
}

// A new policy applies to connected clients. An invalid or missing file changes nothing.
func TestPolicyChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "policy.yaml")
		write := func(text string) {
			require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
			time.Sleep(5 * time.Second)
		}
		write(sample)
		var log kit.LogBuffer
		a, err := Open(Options{Policy: file, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		require.NoError(t, err)
		defer a.Close()
		who := a.Caller("test", nil, nil).With("ops")
		may := func() bool { return who.Check("acquire", "x") == nil }
		if may() {
			t.Error("ops may acquire")
		}
		hash := a.PolicyHash()
		write(strings.ReplaceAll(sample, "[read, admin]", "[read, acquire, admin]"))
		if !may() || a.PolicyHash() == hash || a.Failure() != nil {
			t.Errorf("new policy: ops may acquire: %t, hash %q, failure %v", may(), a.PolicyHash(), a.Failure())
		}
		hash = a.PolicyHash()
		for _, bad := range []string{sample[:len(sample)/2], "", "identities: 1\n"} {
			write(bad)
			if said := log.Take(); !may() || !strings.Contains(said, "level=ERROR") {
				t.Errorf("the policy %q has taken effect, or nothing was said:\n%s", bad, said)
			}
			if a.PolicyHash() != hash || a.Failure() == nil {
				t.Errorf("policy %q: hash %q, failure %v", bad, a.PolicyHash(), a.Failure())
			}
		}
		require.NoError(t, os.Remove(file))
		time.Sleep(5 * time.Second)
		if said := log.Take(); !may() || !strings.Contains(said, "level=ERROR") {
			t.Errorf("after the file was removed:\n%s", said)
		}
	})
}

func TestAuthorizerWithoutPolicy(t *testing.T) {
	if a := openAuthorizer(t, ""); a.PolicyHash() != "" || a.Failure() != nil {
		t.Errorf("hash %q, failure %v", a.PolicyHash(), a.Failure())
	}
}

func TestRank(t *testing.T) {
	a := openAuthorizer(t, "")
	for action, want := range map[string]usage.Rank{
		"renew": usage.Urgent, "GET /v1/events": usage.Ordinary, "unknown": usage.Ordinary,
		"POST /v1/members": usage.Operator, "GET /metrics": usage.Operator,
	} {
		if got := a.Rank(action); got != want {
			t.Errorf("%s has rank %v, want %v", action, got, want)
		}
	}
}

// auditLines reads an audit log.
func auditLines(t *testing.T, text []byte) (all []auditLine) {
	t.Helper()
	for line := range bytes.Lines(text) {
		var l auditLine
		if err := json.Unmarshal(line, &l); err != nil {
			t.Fatalf("%s: got %v; want no error", line, err)
		}
		all = append(all, l)
	}
	return all
}

// Denials and operator actions are logged, to a new file after rotation. Dropped lines are counted.
func TestAudit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "audit")
		audit, err := OpenAudit(file, nil, slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		policy := filepath.Join(t.TempDir(), "policy")
		require.NoError(t, os.WriteFile(policy, []byte(sample), 0o600))
		a, err := Open(Options{Policy: policy, Audit: audit})
		require.NoError(t, err)
		defer a.Close()
		ops := a.Caller("test", nil, nil).With("ops")
		done, err := ops.Begin("POST /v1/upgrade/finalize")
		require.NoError(t, err)
		done("", nil)
		done("", fmt.Errorf("no leader"))
		if err := ops.Check("acquire", "x"); err == nil {
			t.Error("ops may acquire")
		}
		synctest.Wait()
		require.NoError(t, os.Rename(file, file+".1"))
		_ = a.Caller("test", nil, nil).With("wrong").Check("GET /v1/status")
		synctest.Wait()
		first, _ := os.ReadFile(file + ".1")
		second, _ := os.ReadFile(file)
		var got []string
		for _, l := range append(auditLines(t, first), auditLines(t, second)...) {
			got = append(got, fmt.Sprintf("%s %s %v %s", l.Identity, l.Action, l.Names, l.Outcome))
		}
		want := "ops POST /v1/upgrade/finalize [] done; ops POST /v1/upgrade/finalize [] failed; ops acquire [x] " +
			"denied;  GET /v1/status [] denied"
		if strings.Join(got, "; ") != want || bytes.Contains(second, []byte("wrong")) {
			t.Errorf("%q\nwant %q", got, want)
		}
		const refusals = auditQueueMax + auditLinesMax + 500
		for range refusals {
			_ = ops.Check("acquire", "x")
		}
		time.Sleep(time.Minute)
		audit.Close()
		text, _ := os.ReadFile(file)
		all, missing := auditLines(t, text), 0
		for _, l := range all {
			if l.Outcome == "missing" {
				var n int
				if _, err := fmt.Sscan(l.Reason, &n); err != nil {
					t.Fatal(err)
				}
				missing += n - 1 // excluding the line itself
			}
		}
		if missing == 0 || len(all)-1+missing != refusals {
			t.Errorf("%d lines, %d missing, of %d", len(all)-1, missing, refusals)
		}
	})
}

// BenchmarkCheckCommand measures authorizing an acquire against 20 rules.
func BenchmarkCheckCommand(b *testing.B) {
	var rules strings.Builder
	for i := range 20 {
		fmt.Fprintf(&rules, "      - {prefix: service-%d/, rights: [acquire, read]}\n", i)
	}
	who := openAuthorizer(b, "identities:\n  - name: a\n    auth-tokens: ["+HashAuthToken("t")+"]\n    rules:\n"+
		rules.String()).Caller("", nil, nil).With("t")
	c := api.Command{Op: api.OpAcquire, Specs: []api.LockSpec{{Name: "service-19/x"}}}
	b.ReportAllocs()
	for b.Loop() {
		if err := who.CheckCommand(&c); err != nil {
			b.Fatal(err)
		}
	}
}
