package web

import (
	"fmt"
	"testing"
)

// A reader without a session upgrades, and a retry through another node gets the same grant.
func TestConvert(t *testing.T) {
	b := newBackend(t)
	ts, other := newTestServer(t, b), newTestServer(t, b.Another())
	const path = "/v1/locks/x/acquire"
	reads := ts.expect(200, "", "POST", path, `{"mode":"shared","max_hold_ms":600000}`)
	second := ts.expect(200, "", "POST", path, `{"mode":"shared","max_hold_ms":600000}`)
	upgrade := fmt.Sprintf(`{"converts":%q}`, reads["grant"])
	ts.expect(409, "busy", "POST", path, upgrade)
	ts.expect(409, "timeout", "POST", path, fmt.Sprintf(`{"converts":%q,"wait_ms":20}`, reads["grant"]))
	ts.expect(200, "", "POST", "/v1/locks/x/release", fmt.Sprintf(`{"grant":%q}`, second["grant"]))
	writes := ts.expect(200, "", "POST", path, upgrade, "Idempotency-Key: k")
	if again := other.expect(200, "", "POST", path, upgrade, "Idempotency-Key: k"); again["grant"] != writes["grant"] ||
		again["token"] == reads["token"] || again["mode"] != "exclusive" {
		t.Errorf("%v, again %v", writes, again)
	}
	ts.expect(404, "not_held", "POST", path, upgrade)
	ts.expect(404, "not_held", "POST", "/v1/locks/x/release", fmt.Sprintf(`{"grant":%q}`, reads["grant"]))
	ts.expect(409, "busy", "POST", path, `{"mode":"shared","max_hold_ms":600000}`)
	reads = ts.expect(200, "", "POST", path, fmt.Sprintf(`{"converts":%q,"mode":"shared"}`, writes["grant"]))
	if reads["token"] != writes["token"] || reads["expires_in_ms"].(float64) < 1 {
		t.Errorf("%v, then %v", writes, reads)
	}
	for _, wrong := range []string{`{"converts":"x"}`, `{"converts":"1","max_hold_ms":5000}`,
		`{"converts":"1","mode":"permits","permits":1,"limit":2}`} {
		ts.expect(400, "invalid", "POST", path, wrong)
	}
}

// An upgrade with a key was rejected because of another reader. A retry after a lost response must
// not report that the shared hold has ended.
func TestConvertAgainWithKey(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	const path = "/v1/locks/x/acquire"
	reads := ts.expect(200, "", "POST", path, `{"mode":"shared","max_hold_ms":600000}`)
	other := ts.expect(200, "", "POST", path, `{"mode":"shared","max_hold_ms":600000}`)
	upgrade := fmt.Sprintf(`{"converts":%q}`, reads["grant"])
	ts.expect(409, "busy", "POST", path, upgrade, "Idempotency-Key: k")
	ts.expect(409, "ended", "POST", path, upgrade, "Idempotency-Key: k")
	ts.expect(200, "", "POST", "/v1/locks/x/release", fmt.Sprintf(`{"grant":%q}`, other["grant"]))
	ts.expect(200, "", "POST", path, upgrade, "Idempotency-Key: another")
}
