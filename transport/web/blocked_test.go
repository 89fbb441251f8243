package web

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/serving/access"
)

// A manual hold's value has the hash of its key, so the whole object is compared.
func TestConflictSaysWhoIsInTheWay(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	ts.expect(200, "", "POST", "/v1/locks/x/hold", `{"hold_key":"0123456789abcdef","user":"anna","why":"freeze"}`)
	for code, body := range map[string]string{
		"busy": `{"max_hold_ms":1000}`, "timeout": `{"max_hold_ms":1000,"wait_ms":200}`,
	} {
		by, _ := ts.expect(409, code, "POST", "/v1/locks/x/acquire", body)["blocked_by"].(map[string]any)
		require.Contains(t, by, "for_ms", code)
		delete(by, "for_ms")
		require.Equal(t, map[string]any{"name": "x", "who": "anna", "why": "freeze", "role": "holder"}, by, code)
	}
}

// The right to acquire includes the right to read, so only a wait can end without it.
//
//fault:http-refusal-is-not-redacted
//fault:refused-hold-needs-no-right
func TestWaitThatHasLostItsRightNamesNobody(t *testing.T) {
	for _, c := range []struct {
		action, body string
		status       int
		code         string
	}{
		{"acquire", `{"max_hold_ms":1000,"wait_ms":10000}`, 409, "timeout"},
		{"hold", `{"hold_key":"mine","wait_ms":10000}`, 401, "unauthenticated"},
	} {
		synctest.Test(t, func(t *testing.T) {
			policy := filepath.Join(t.TempDir(), "policy.yaml")
			allow := func(prefix string) {
				text := fmt.Appendf(nil, "identities: []\nanyone: [{prefix: %q, rights: [acquire]}]\n", prefix)
				assert.NoError(t, os.WriteFile(policy, text, 0o600))
			}
			allow("")
			authorizer, err := access.Open(access.Options{Policy: policy})
			require.NoError(t, err)
			t.Cleanup(authorizer.Close)
			ts := newTestServer(t, newBackend(t))
			ts.service.Authorizer = authorizer
			ts.expect(200, "", "POST", "/v1/locks/x/hold", `{"hold_key":"theirs","user":"anna"}`)
			time.AfterFunc(1500*time.Millisecond, func() { allow("other/") })
			response := ts.expect(c.status, c.code, "POST", "/v1/locks/x/"+c.action, c.body)
			require.NotContains(t, fmt.Sprint(response), "anna", c.action)
		})
	}
}
