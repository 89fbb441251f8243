//go:build root

package system

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/installed"
)

// TestAccess exercises auth tokens and a policy with the programs that operators use. Every
// protocol rejects unauthorized requests and records them in the audit log. A new policy takes
// effect without a restart, but a half-written one does not.
func TestAccess(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	hash := func(name string) string { return newAuthToken(t, path(name)) }
	const policy = "identities:\n  - name: app\n    auth-tokens: [%s]\n    rules: [{prefix: app/, rights: [%s]}]\n" +
		"  - name: ops\n    auth-tokens: [%s]\n    rules: [{prefix: \"\", rights: [release, admin]}]\n"
	writeFile(t, path("policy.yaml"), fmt.Sprintf(policy, hash("app"), "acquire", hash("ops")))
	node := startNode(t, "--policy", path("policy.yaml"), "--audit-log", path("audit.log"))
	address := node.Address

	// token names the token file; "" sends none.
	run := func(token string, args ...string) (code int, said string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		c := exec.CommandContext(ctx, args[0], args[1:]...)
		c.Env = append(os.Environ(), "LOCKD_ENDPOINTS="+address, "ETCDCTL_API=3")
		if token != "" {
			c.Env = append(c.Env, "LOCKD_AUTH_TOKEN_FILE="+path(token))
		}
		out, err := c.CombinedOutput()
		if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
			t.Fatalf("got %v; want the program to run", err)
		}
		return c.ProcessState.ExitCode(), string(out)
	}
	token := strings.TrimSpace(readFile(t, path("app")))
	redis := []string{"redis-cli", "--no-auth-warning", "-p", address[len("127.0.0.1:"):]}
	etcdctl := []string{installed.AnyEtcd("etcdctl"), "--endpoints", address, "--command-timeout", "20s"}
	keys := []string{"curl", "-s", "http://" + address + "/v3/kv/range", "-d", `{"key":"YXBwL3g="}`} // app/x
	for _, c := range []struct {
		token   string
		command []string
		code    int // -1 means any nonzero code
		said    string
	}{
		{"app", []string{binary, "run", "app/x", "--", "echo", "held"}, 0, "held"},
		{"app", []string{binary, "run", "other", "--", "echo", "held"}, 77, `app needs the right to`},
		{"", []string{binary, "run", "app/x", "--", "echo", "held"}, 77, "does not know this client"},
		{"ops", []string{binary, "run", "app/x", "--", "echo", "held"}, 77, "ops needs the right to acquire"},
		{"app", []string{binary, "ls"}, 77, "app needs the right to read all names"},
		{"app", []string{binary, "ls", "app/"}, 0, "NAME"},
		{"app", []string{binary, "revoke", "--force", "app/x"}, 77, `app needs the right to release "app/x"`},
		{"", append(redis, "SET", "app/r", "v", "NX", "PX", "60000"), 0, "NOAUTH"},
		{"", append(redis, "-a", token, "SET", "app/r", "v", "NX", "PX", "60000"), 0, "OK"},
		{"", append(redis, "-a", token, "DEL", "app/r"), 0, "NOPERM"},
		{"", append(redis, "-a", token, "SET", "other", "v", "NX", "PX", "60000"), 0, "NOPERM"},
		{"ops", []string{binary, "revoke", "--force", "app/r"}, 0, ""},
		{"", append(etcdctl, "--user", "any:"+token, "lock", "app/e", "echo", "held"), 0, "held"},
		{"", append(etcdctl, "--user", "any:"+token, "put", "other", "v"), -1, "permission denied"},
		{"", append(etcdctl, "--user", "any:wrong", "put", "app/k", "v"), -1, "authentication failed"},
		{"", append(etcdctl, "put", "app/k", "v"), -1, "user name is empty"},
		{"", keys, 0, "user name is empty"},
		{"", append(keys, "-H", "Authorization: "+token), 0, "header"},
	} {
		code, said := run(c.token, c.command...)
		if code != c.code && (c.code >= 0 || code == 0) || !strings.Contains(said, c.said) {
			t.Errorf("%s, with the auth token of %q: %d\n%s\nwant %d, %s",
				strings.ReplaceAll(strings.Join(c.command, " "), token, "TOKEN"), c.token, code, said, c.code, c.said)
		}
	}

	writeFile(t, path("policy.yaml"), fmt.Sprintf(policy, hash("app"), "read", hash("ops")))
	kit.WaitFor(t, "the new policy is in force", func() bool {
		code, _ := run("app", binary, "run", "app/x", "--", "true")
		return code == 77
	})
	writeFile(t, path("policy.yaml"), "identities:\n  - name: ap")
	node.awaitLog(t, "half written")
	if code, said := run("app", binary, "ls", "app/"); code != 0 {
		t.Errorf("after a bad policy: %d\n%s", code, said)
	}

	text, err := os.ReadFile(path("audit.log"))
	require.NoError(t, err)
	outcomes := make(map[string]bool)
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
		var l struct{ Time, Identity, Peer, Protocol, Action, Outcome, Reason string }
		if err := json.Unmarshal([]byte(line), &l); err != nil || l.Time == "" || l.Peer == "" || l.Action == "" {
			t.Errorf("%s: got %v; want a line with a time, a peer and an action", line, err)
		}
		outcomes[l.Identity+" "+l.Protocol+" "+l.Outcome] = true
	}
	for _, want := range []string{"app gRPC denied", " gRPC denied", "app Redis denied", "ops HTTP done", " HTTP denied"} {
		if !outcomes[want] {
			t.Errorf("the audit log has no line %q:\n%s", want, text)
		}
	}
	if strings.Contains(string(text)+node.Stderr.String(), token) {
		t.Error("a log has an auth token")
	}
}
