package web

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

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
		return blocker["who"] == "anna"
	})
	if info := ts.expect(423, "", "LOCK", "/v1/terraform/state", `{"ID":"1"}`); info["Who"] != "anna" {
		t.Errorf("Terraform gets %v", info)
	}
}
