package web

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

func TestPrefixLock(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	const prefix, plain = `{"mode":"prefix","max_hold_ms":600000}`, `{"max_hold_ms":600000}`
	ts.expect(400, "invalid", "POST", "/v1/locks/deploy/acquire", prefix)
	freeze := ts.expect(200, "", "POST", "/v1/locks/deploy%2F/acquire", prefix)
	ts.expect(409, "busy", "POST", "/v1/locks/deploy%2Fweb/acquire", plain)
	if info := ts.expect(423, "", "LOCK", "/v1/terraform/deploy%2Fstate", `{"ID":"1"}`); info["ID"] != "lockd-prefix" {
		t.Errorf("Terraform gets %v", info)
	}
	above, _ := ts.expect(200, "", "GET", "/v1/locks/deploy%2Fweb", "")["overlaps"].([]any)
	if len(above) != 1 || above[0].(map[string]any)["kind"] != "prefix" {
		t.Errorf("overlaps: %v", above)
	}
	ts.expect(200, "", "POST", "/v1/locks/deploy%2F/release", fmt.Sprintf(`{"grant":%q}`, freeze["grant"]))
	ts.expect(200, "", "POST", "/v1/locks/deploy%2Fweb/acquire", plain)
	ts.expect(409, "busy", "POST", "/v1/locks/deploy%2F/acquire", prefix)
}

// A multi-lock waiter has taken a name that has no holder. Terraform learns that, rather than wait.
func TestWaiterIsABlocker(t *testing.T) {
	b := newBackend(t)
	ts := newTestServer(t, b)
	client, err := lockapi.New(b, lockapi.Options{Label: "anna"})
	require.NoError(t, err)
	defer client.Close(t.Context())
	ts.expect(200, "", "POST", "/v1/locks/other/acquire", `{"max_hold_ms":600000}`)
	client.All(lockapi.Exclusive("state"), lockapi.Exclusive("other")).AcquireAsync(t.Context())
	kit.WaitFor(t, "a blocker", func() bool {
		blocker, _ := ts.expect(200, "", "GET", "/v1/locks/state", "")["blocker"].(map[string]any)
		return blocker["reason"] == "awaited" && blocker["who"] == "anna"
	})
	if info := ts.expect(423, "", "LOCK", "/v1/terraform/state", `{"ID":"1"}`); info["Who"] != "anna" {
		t.Errorf("Terraform gets %v", info)
	}
}
