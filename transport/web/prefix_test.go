package web

import (
	"fmt"
	"testing"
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
