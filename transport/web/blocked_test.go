package web

import (
	"testing"

	"github.com/stretchr/testify/require"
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
