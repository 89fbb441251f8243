//go:build root

package system

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// The policy changes while a client is connected and holds a lock. The client keeps its lock, gets
// no new ones while it lacks the right, and resumes on the same connection when the right is
// restored. The same applies to a protocol without sessions.
func TestPolicyChangesUnderClients(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	token, policy := filepath.Join(dir, "token"), filepath.Join(dir, "policy.yaml")
	hash := newAuthToken(t, token)
	allow := func(right string) {
		t.Helper()
		writeFile(t, policy+".new",
			fmt.Sprintf("identities:\n  - name: app\n    auth-tokens: [%s]\n"+
				"    rules: [{prefix: app/, rights: [%s]}]\n",
				hash, right))
		require.NoError(t, os.Rename(policy+".new", policy))
	}
	allow("acquire")
	address := startNode(t, "--policy", policy).Address
	client, err := lockapi.Open(t.Context(), "lockd://"+address+"?auth-token-file="+token, lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	redis := connectRedis(t, address)
	if got := redis("AUTH " + strings.TrimSpace(readFile(t, token))); got != "+OK" {
		t.Fatalf("AUTH: %s", got)
	}

	held, err := client.Mutex("app/held").Acquire(t.Context())
	require.NoError(t, err)
	for round, right := range []string{"acquire", "read", "acquire", "read"} {
		allow(right)
		kit.WaitFor(t, fmt.Sprintf("in round %d the client may %s", round, right), func() bool {
			err := cycle(t.Context(), client.Mutex("app/x").Acquire)
			if err != nil && !errors.Is(err, lockapi.ErrForbidden) {
				t.Fatalf("round %d: %v", round, err)
			}
			return (err == nil) == (right == "acquire")
		})
		want := map[string]string{"acquire": "+OK", "read": "-NOPERM"}[right]
		got := retryLate(t, func() string { return redis(fmt.Sprintf("SET app/r%d v NX PX 60000", round)) })
		if !strings.HasPrefix(got, want) {
			t.Errorf("round %d: Redis replies %q, want %s", round, got, want)
		}
		if !held.Valid() {
			t.Fatalf("round %d: the lock that was held is lost", round)
		}
	}
	assert.NoError(t, held.Release(t.Context()), "release after losing the right to acquire")
}

// connectRedis returns a function that sends a line on one connection and returns the first line of
// the reply.
func connectRedis(t *testing.T, address string) func(line string) string {
	t.Helper()
	c, err := net.Dial("tcp", address)
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	answers := bufio.NewReader(c)
	return func(line string) string {
		t.Helper()
		_ = c.SetDeadline(time.Now().Add(waitTimeout))
		if _, err := fmt.Fprintf(c, "%s\r\n", line); err != nil {
			t.Fatal(err)
		}
		answer, err := answers.ReadString('\n')
		require.NoError(t, err)
		return strings.TrimSpace(answer)
	}
}
