package web

import (
	"fmt"
	"testing"
)

// A holder stores a value, with or without a session. The value outlives the hold, and any client
// can read it.
func TestStore(t *testing.T) {
	b := newBackend(t)
	ts, other := newTestServer(t, b), newTestServer(t, b.Another())
	stored := func(want map[string]any) {
		t.Helper()
		got, _ := other.expect(200, "", "GET", "/v1/locks/x", "")["stored"].(map[string]any)
		if age, _ := got["age_ms"].(float64); got != nil && age < 0 {
			t.Errorf("got %v; want an age that is not negative", got)
		}
		delete(got, "age_ms")
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%v, not %v", got, want)
		}
	}
	stored(nil)
	first := ts.expect(200, "", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":60000}`)
	grant := fmt.Sprintf(`{"grant":%q`, first["grant"])
	if done := other.expect(200, "", "POST", "/v1/locks/x/store", grant+`,"value":"page 17"}`); done["token"] !=
		first["token"] {
		t.Errorf("got %v; want the holder's token", done)
	}
	ts.expect(404, "not_held", "POST", "/v1/locks/y/store", grant+`,"value":"v"}`)
	ts.expect(200, "", "POST", "/v1/locks/x/release", grant+`}`)
	ts.expect(404, "not_held", "POST", "/v1/locks/x/store", grant+`,"value":"late"}`)
	stored(map[string]any{"value": "page 17", "token": first["token"]})

	opened := ts.expect(200, "", "POST", "/v1/sessions", `{"ttl_ms":60000}`)
	secret, session := "Lockd-Session-Secret: "+opened["secret"].(string), fmt.Sprintf(`"session":%q`, opened["session"])
	held := ts.expect(200, "", "POST", "/v1/locks/x/acquire", "{"+session+"}", secret)
	grant = fmt.Sprintf(`{"grant":%q`, held["grant"])
	ts.expect(400, "invalid", "POST", "/v1/locks/x/store", grant+`,"value":"without the session"}`)
	other.expect(200, "", "POST", "/v1/locks/x/store", grant+","+session+`,"value_base64":"/wA="}`, secret)
	stored(map[string]any{"value_base64": "/wA=", "token": held["token"]})
	ts.expect(200, "", "POST", "/v1/locks/x/store", grant+","+session+`,"value":""}`, secret)
	stored(nil)

	shared := ts.expect(200, "", "POST", "/v1/locks/s/acquire", `{"max_hold_ms":60000,"mode":"shared"}`)
	ts.expect(409, "mode_conflict", "POST", "/v1/locks/s/store", fmt.Sprintf(`{"grant":%q,"value":"v"}`, shared["grant"]))
}
