//go:build external

package redis_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// documentedACL returns the rules in the package comment's line that begins with first.
func documentedACL(t *testing.T, first string) []string {
	doc, err := os.ReadFile("doc.go")
	require.NoError(t, err)
	_, rules, found := strings.Cut(string(doc), "//\t"+first)
	require.True(t, found)
	rules, _, _ = strings.Cut(first+rules, "\n//\n")
	return strings.Fields(strings.NewReplacer("//", "", "PREFIX", "locks:").Replace(rules))
}

func (s *server) addUser(rules []string) {
	command := []any{"ACL", "SETUSER", "locker", "on", ">p@ss/word", "resetchannels"}
	for _, rule := range rules {
		command = append(command, rule)
	}
	require.NoError(s.t, s.client.Do(s.t.Context(), command...).Err())
}

// In every mode, a user with the ACL from the package comment is denied nothing, and can lock only
// under its prefix.
func TestACLUser(t *testing.T) {
	const password = "p%40ss%2Fword"
	all := deployments(t)
	sentinel := startSentinel(t, all["server"].servers[0])
	sentinel.addUser(documentedACL(t, "&*"))
	all["sentinel"] = deployment{
		sentinel.url() + "?mode=sentinel&master_name=locks&sentinel_username=locker&sentinel_password=" + password,
		all["server"].servers,
	}
	for mode, d := range all {
		t.Run(mode, func(t *testing.T) {
			for _, s := range d.servers {
				s.addUser(documentedACL(t, "~PREFIX"))
				redistest.CreateCounter(s.client, "locks:")
			}
			as := func(password, prefix string) *lockapi.Client {
				hosts, query, _ := strings.Cut(strings.TrimPrefix(d.url, "redis://"), "?")
				if prefix != "" {
					query += "&prefix=" + prefix
				}
				return storetest.User(t, "redis://locker:"+password+"@"+hosts+"?"+query, longTTL)
			}
			useEveryCommand(t, as(password, "locks:"), as(password, "locks:"))
			for _, s := range append([]*server{sentinel}, d.servers...) {
				for _, denial := range s.client.ACLLog(t.Context(), 100).Val() {
					assert.NotEqual(t, "command", denial.Reason, denial.Object)
					assert.NotEqual(t, "channel", denial.Reason, denial.Object)
				}
			}
			for what, u := range map[string]*lockapi.Client{
				"another prefix": as(password, ""), "a wrong password": as("wrong", "locks:"),
			} {
				if _, err := u.Inspect(storetest.Context(t), "x"); err == nil || errors.Is(err, lockapi.ErrUnavailable) {
					t.Errorf("%s: got %v; want a definite error", what, err)
				}
			}
		})
	}
}

func useEveryCommand(t *testing.T, u, other *lockapi.Client) {
	ctx := storetest.Context(t)
	g := storetest.Hold(t, u.All(lockapi.Exclusive("{a}x"), lockapi.Shared("{a}y")).WithMaxHold(time.Hour))
	writer, reader := storetest.Queue(t, other.Mutex("{a}y")), storetest.Queue(t, other.All(lockapi.Shared("{a}x")))
	assert.NoError(t, g.Extend(ctx, 2*time.Hour))
	locks, err := storetest.List(ctx, u, "")
	assert.NoError(t, err)
	assert.Len(t, locks, 2)
	assert.NoError(t, g.Release(ctx))
	assert.NoError(t, storetest.Granted(t, writer).Release(ctx))
	assert.NoError(t, storetest.Granted(t, reader).Release(ctx))
}

// startSentinel starts a sentinel that knows the master as "locks".
func startSentinel(t *testing.T, master *server) *server {
	config := filepath.Join(t.TempDir(), "sentinel.conf")
	text := "sentinel monitor locks " + strings.Replace(master.address, ":", " ", 1) + " 1\n"
	require.NoError(t, os.WriteFile(config, []byte(text), 0o600))
	return launch(t, []string{config, "--sentinel"})
}

// With rediss://, client and server check each other's certificates.
func TestTLS(t *testing.T) {
	cert, key := storetest.Certificate(t)
	port, ctx := freePort(t), storetest.Context(t)
	startServer(t, "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", cert)
	url := "rediss://127.0.0.1:" + port + "?ca=" + cert
	_, err := storetest.User(t, url+"&cert="+cert+"&key="+key, lockapi.Options{}).Mutex("x").Acquire(ctx)
	assert.NoError(t, err)
	for what, bad := range map[string]string{
		"a client without a certificate": url, "a server with an unknown certificate": "rediss://127.0.0.1:" + port,
	} {
		if _, err := storetest.Open(t, bad).Inspect(ctx, backend.Query{Name: "x"}); err == nil ||
			errors.Is(err, lockapi.ErrUnavailable) || !strings.Contains(err.Error(), "certificate") {
			t.Errorf("%s: got %v; want a definite error about the certificate", what, err)
		}
	}
}
