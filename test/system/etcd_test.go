//go:build root

package system

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// startNode starts a single-node cluster.
func startNode(t *testing.T, flags ...string) *node {
	t.Helper()
	n := newNode(t, "n1", porttest.Address(t), append(flags, "--bootstrap-expect", "1")...)
	n.start()
	return n
}

// key encodes a key or name for etcd's JSON API.
func key(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

// etcdLease creates a lease through the etcd API.
func etcdLease(t *testing.T, n *node, headers ...string) string {
	t.Helper()
	status, answer := curl(t, n, "/v3/lease/grant", `{"TTL":60}`, headers...)
	id, _ := answer["ID"].(string)
	if id == "" {
		t.Fatalf("no lease: %s %v", status, answer)
	}
	return id
}

// twoClients returns the flags for a policy, and the two identities' headers. alice may lock
// "jobs". bob may use only names that start with jobs/6 or jobs/7, as the keys of alice's lock do.
func twoClients(t *testing.T) (flags []string, alice, bob string) {
	t.Helper()
	dir := t.TempDir()
	client := func(name string) (hash, header string) {
		file := filepath.Join(dir, name)
		hash = newAuthToken(t, file)
		return hash, "Authorization: Bearer " + strings.TrimSpace(readFile(t, file))
	}
	hashOfAlice, alice := client("alice")
	hashOfBob, bob := client("bob")
	policy := filepath.Join(dir, "policy.yaml")
	text := fmt.Sprintf("identities:\n  - {name: alice, auth-tokens: [%s], "+
		"rules: [{prefix: jobs/, rights: [acquire]}]}\n"+
		"  - {name: bob, auth-tokens: [%s], rules: [{prefix: jobs/6, rights: [acquire, release]}, {prefix: jobs/7, "+
		"rights: [acquire]}]}\n", hashOfAlice, hashOfBob)
	require.NoError(t, os.WriteFile(policy, []byte(text), 0o600))
	return []string{"--policy", policy}, alice, bob
}

// keyExists reports whether a client sees a key.
func keyExists(t *testing.T, n *node, name, header string) bool {
	t.Helper()
	_, answer := curl(t, n, "/v3/kv/range", fmt.Sprintf(`{"key":%q}`, key(name)), header)
	return answer["kvs"] != nil
}

// A client without rights on a lock can neither end nor extend another client's hold, even if it
// has rights on keys with the same names as the lock's keys.
func TestEtcdRightsOfALock(t *testing.T) {
	t.Parallel()
	flags, alice, bob := twoClients(t)
	n := startNode(t, flags...)
	lease := etcdLease(t, n, alice)
	id, err := strconv.ParseInt(lease, 10, 64)
	require.NoError(t, err)
	place, decimal := fmt.Sprintf("jobs/%x", id), "jobs/"+lease
	if status, answer := curl(t, n, "/v3/lock/lock", fmt.Sprintf(`{"name":%q,"lease":%q}`, key("jobs"), lease),
		alice); status != "200" {
		t.Fatalf("alice does not get the lock: %s %v", status, answer)
	}
	if status, answer := curl(t, n, "/v3/kv/put", fmt.Sprintf(`{"key":%q,"lease":%q}`, key(decimal), lease),
		alice); status == "200" {
		t.Logf("alice has a second queue position: %v", answer)
	}
	for _, c := range []struct{ path, body string }{
		{"/v3/lock/unlock", fmt.Sprintf(`{"key":%q}`, key(place))},
		{"/v3/kv/deleterange", fmt.Sprintf(`{"key":%q}`, key(place))},
		{"/v3/kv/deleterange", fmt.Sprintf(`{"key":%q}`, key(decimal))},
		{"/v3/kv/deleterange", fmt.Sprintf(`{"key":%q,"range_end":%q}`, key("jobs/6"), key("jobs/7"))},
		{"/v3/kv/put", fmt.Sprintf(`{"key":%q}`, key(place))}, // without her lease
		{"/v3/kv/put", fmt.Sprintf(`{"key":%q,"lease":%q}`, key("jobs/66"), lease)},
		{"/v3/kv/txn", fmt.Sprintf(
			`{"failure":[{"requestPut":{"key":%q}}],"compare":[{"key":%q,"target":"VERSION","result":"EQUAL","version":"0"}]}`,
			key(place), key(place))},
		{"/v3/lease/revoke", fmt.Sprintf(`{"ID":%q}`, lease)},
	} {
		if status, answer := curl(t, n, c.path, c.body, bob); status == "200" {
			t.Errorf("bob may do %s %s: %v", c.path, c.body, answer)
		}
	}
	if _, answer := curl(t, n, "/v3/lease/keepalive", fmt.Sprintf(`{"ID":%q}`, lease),
		bob); strings.Contains(fmt.Sprint(answer), "TTL") {
		t.Errorf("bob renews the lease of alice: %v", answer)
	}
	if !keyExists(t, n, place, alice) {
		t.Error("alice has lost her lock")
	}
	if status, answer := curl(t, n, "/v3/lease/revoke", fmt.Sprintf(`{"ID":%q}`, lease), alice); status != "200" ||
		keyExists(t, n, place, alice) {
		t.Errorf("alice cannot end her lock: %s %v", status, answer)
	}
}

// A node that has not yet learned of a lock does not let an unauthorized client end it.
func TestEtcdRightsAtANodeThatIsBehind(t *testing.T) {
	t.Parallel()
	flags, alice, bob := twoClients(t)
	c := startCluster(t, flags...)
	first := c.nodes[0]
	var leader string
	kit.WaitFor(t, "a leader", func() bool {
		out, err := exec.Command("curl", "-sS", "-H", alice, "http://"+first.Address+"/v1/status").Output()
		var s status
		if err == nil && json.Unmarshal(out, &s) == nil {
			leader = s.Leader
		}
		return leader != ""
	})
	var leads, behind *node
	for _, n := range c.nodes {
		if n.ID == leader {
			leads = n
		} else {
			behind = n
		}
	}
	lease := etcdLease(t, leads, alice)
	behind.stop(t)
	if status, answer := curl(t, leads, "/v3/lock/lock", fmt.Sprintf(`{"name":%q,"lease":%q}`, key("jobs"), lease),
		alice); status != "200" {
		t.Fatalf("alice does not get the lock: %s %v", status, answer)
	}
	asked := start(t, exec.Command("curl",
		append([]string{"-v"}, curlArgs(behind, "/v3/lease/revoke", fmt.Sprintf(`{"ID":%q}`, lease), bob)...)...))
	asked.awaitLog(t, "> POST")
	behind.Signal(syscall.SIGCONT)
	asked.wait(t)
	if strings.HasSuffix(asked.Stdout.String(), "#200") {
		t.Errorf("bob ends the lease of alice: %s", asked.Stdout.String())
	}
	if id, _ := strconv.ParseInt(lease, 10, 64); !keyExists(t, leads, fmt.Sprintf("jobs/%x", id), alice) {
		t.Error("alice has lost her lock")
	}
}
