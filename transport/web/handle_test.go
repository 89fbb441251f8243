package web

import (
	"fmt"
	"strings"
	"testing"
)

// Listings and events reveal grant IDs, session IDs and tokens. They are not enough to release,
// extend or convert a sessionless lock, or to store its value. The handle from acquire is, through
// any node.
func TestGrantIDIsNotACredential(t *testing.T) {
	b := newBackend(t)
	ts, other := newTestServer(t, b), newTestServer(t, b.Another())
	const key = "Idempotency-Key: 5f1c"
	held := ts.expect(200, "", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":60000}`, key)
	grant := held["grant"].(string)
	if again := other.expect(200, "", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":60000}`,
		key); again["grant"] != grant {
		t.Errorf("with the same key, another node returns %v, not %v", again["grant"], grant)
	}
	if next := ts.expect(200, "", "POST", "/v1/locks/y/acquire", `{"max_hold_ms":60000}`,
		key); next["grant"].(string)[1:] == grant[1:] {
		t.Error("the grant of another lock has the same proof")
	}
	number := grant[:len(grant)-proofDigits]
	for _, body := range []struct{ path, text string }{
		{"release", `{"grant":%q}`}, {"extend", `{"grant":%q,"max_hold_ms":120000}`},
		{"store", `{"grant":%q,"value":"theirs"}`}, {"acquire", `{"converts":%q,"mode":"shared"}`},
	} {
		for guess, want := range map[string]int{
			number: 400, number + strings.Repeat("0", proofDigits): 400, number + fmt.Sprintf("%0*d", proofDigits, 1): 404,
			held["token"].(string): 400,
		} {
			status, got := other.send("POST", "/v1/locks/x/"+body.path, fmt.Sprintf(body.text, guess))
			if status != want {
				t.Errorf("%s with %q: %d %v", body.path, guess, status, got)
			}
		}
	}
	shared := other.expect(200, "", "POST", "/v1/locks/x/acquire", fmt.Sprintf(`{"converts":%q,"mode":"shared"}`, grant))
	ts.expect(404, "not_held", "POST", "/v1/locks/x/release", fmt.Sprintf(`{"grant":%q}`, grant)) // its ID has changed
	ts.expect(200, "", "POST", "/v1/locks/x/release", fmt.Sprintf(`{"grant":%q}`, shared["grant"]))
}
