package web

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A namedRequest is one way to send a lock's name. It returns the error code, or "" after success.
type namedRequest func(name string) (code string)

// routeBodies has a valid body for each route with a name in its path. GRANT is a grant's handle.
var routeBodies = map[string]string{
	showLock:                       "",
	"GET /v1/jobs/{name}":          "",
	acquireLock:                    `{"max_hold_ms":60000}`,
	releaseLock:                    `{"grant":"GRANT"}`,
	detachLock:                     `{"grant":"GRANT","max_hold_ms":60000}`,
	"POST /v1/locks/{name}/extend": `{"grant":"GRANT","max_hold_ms":60000}`,
	"POST /v1/locks/{name}/store":  `{"grant":"GRANT","value":"v"}`,
	"POST /v1/locks/{name}/revoke": `{}`,
	"POST /v1/locks/{name}/ask":    `{}`,
	"POST /v1/locks/{name}/hold":   `{"hold_key":"k"}`,
	"POST /v1/locks/{name}/free":   `{"hold_key":"k"}`,
	"LOCK /v1/terraform/{name}":    `{"ID":"x"}`,
	"UNLOCK /v1/terraform/{name}":  `{"ID":"x"}`,
}

// streamFields has the fields of each op of a stream, in all the ways in which it can carry a name.
var streamFields = map[string][]string{
	"acquire": {
		`"locks":[{"name":NAME}]`, `"locks":[{"name":"mine/first"},{"name":NAME}]`,
		`"locks":[{"name":"mine/job"}],"job":{"name":NAME}`,
	},
	"report":  {`"name":NAME,"token":"1","end":{"result":"ok"},"secret":"` + strings.Repeat("1", 64) + `"`},
	"declare": {`"job":{"name":NAME,"schedule":"@daily","tz":"UTC","clock_ms":NOW}`},
	"inspect": {`"name":NAME`},
	"detach":  {`"grant":"1","name":NAME,"hold_key":"` + strings.Repeat("1", 32) + `","max_hold_ms":60000`},
	"finish":  {`"names":["mine/first",NAME],"stage":1,"hold_key":"` + strings.Repeat("1", 32) + `"`},
	"store":   {`"grant":"1","name":NAME,"value":"v"`},
	"abandon": nil, "release": nil, "extend": nil, "watch": nil, "renew": nil, "close": nil,
}

// namedRequests returns every entry point that takes a name, for a client that has its rights only
// below mine/. It fails if a route or an op is missing from the tables.
func namedRequests(t *testing.T) (*Server, map[string]namedRequest) {
	authorizer := accesstest.Open(t, "identities: []\nanyone: [{prefix: mine/, rights: [acquire, read, release]}]\n")
	s, address := serveStreams(t, newBackend(t), func(s *Server) { s.service.Authorizer = authorizer })
	ts := &testServer{Server: s, t: t}
	grant := ts.expect(200, "", "POST", "/v1/locks/mine%2Fheld/acquire", routeBodies[acquireLock])["grant"].(string)
	all := make(map[string]namedRequest)
	for _, to := range routes() {
		if !strings.Contains(to.action, "{name}") {
			continue
		}
		body, listed := routeBodies[to.action]
		require.True(t, listed, "add "+to.action+" to routeBodies")
		all[to.action] = func(name string) string {
			method, path, _ := strings.Cut(strings.Replace(to.action, "{name}", url.PathEscape(name), 1), " ")
			r := httptest.NewRequest(method, path, strings.NewReader(strings.Replace(body, "GRANT", grant, 1)))
			r.Host = address
			r.Header.Set("Content-Type", "application/json")
			w := httptest.NewRecorder()
			s.Handler().ServeHTTP(w, r)
			var response struct{ Code string }
			if w.Code != http.StatusOK {
				require.NoError(t, json.Unmarshal(w.Body.Bytes(), &response), to.action)
			}
			return response.Code
		}
	}
	c, _ := openStreamAs(t, address, 1, "")
	id := 1
	_, ops, found := strings.Cut(c.call(id, `"op":"unknown"`, "unsupported")["error"].(string), "op must be ")
	ops, _, _ = strings.Cut(ops, ";")
	require.True(t, found, "the error does not list the ops")
	for op := range strings.SplitSeq(strings.Replace(ops, " or ", ", ", 1), ", ") {
		variants, listed := streamFields[op]
		require.True(t, listed, "add "+op+" to streamFields")
		for _, fields := range variants {
			all[op+" "+fields] = func(name string) string {
				fields := strings.Replace(fields, "NOW", fmt.Sprint(time.Now().UnixMilli()), 1)
				id++
				quoted := string(bytes.TrimSpace(encode(name)))
				c.send(fmt.Sprintf(`{"id":%d,"mark":1,"op":%q,%s}`, id, op, strings.Replace(fields, "NAME", quoted, 1)))
				return strings.TrimPrefix(c.expect(fmt.Sprintf(`{"id":%d}`, id))["status"].(string), "ok")
			}
		}
	}
	return s, all
}

func TestEveryEntryPointChecksItsName(t *testing.T) {
	longest := "mine/" + strings.Repeat("x", api.NameSizeMax-len("mine/"))
	rejections := map[string]string{"forbidden": "denied", "unauthenticated": "denied", "invalid": "invalid"}
	s, requests := namedRequests(t)
	for entry, send := range requests {
		for name, want := range map[string]string{
			"mine/a": "", "mine": "", longest: "",
			"min": "denied", "mines/a": "denied", "Mine/a": "denied", "other/mine/a": "denied",
			longest + "x": "invalid", "mine/\x00": "invalid",
		} {
			if code := send(name); rejections[code] != want {
				t.Errorf("%s with %.20q (%d bytes): code %q, want %q", entry, name, len(name), code, want)
			}
		}
	}
	wantOnlyStreamCharged(t, s)
}

// wantOnlyStreamCharged waits until every quota is refunded, except for one open stream.
func wantOnlyStreamCharged(t *testing.T, s *Server) {
	t.Helper()
	total := s.service.Usage.Total
	kit.WaitFor(t, "all quotas are refunded", func() bool {
		return total(usage.Requests) == 1 && total(usage.Commands) == 0 && total(usage.UnreadBytes) == 0 &&
			total(usage.RequestBytes) == 0
	})
}

func TestEveryEntryPointChecksTheQuota(t *testing.T) {
	s, requests := namedRequests(t)
	for _, identity := range []string{usage.AddressOf(nil), "127.0.0.1"} { // the handler's and the stream's
		s.service.Usage.Of(identity).Add(usage.Requests, usage.RequestsMax)
		s.service.Usage.Of(identity).Add(usage.Commands, usage.CommandsMax)
	}
	for entry, send := range requests {
		hasReserve := slices.Contains([]string{"revoke", "ask", "free"}, path.Base(entry))
		if code := send("mine/a"); (code == "limit" || code == statusRetry) == hasReserve {
			t.Errorf("%s: code %q beyond the quota", entry, code)
		}
	}
}

// Each field is rejected where it would be ignored, and just beyond its range.
func TestFieldNearMisses(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	grant := ts.expect(200, "", "POST", "/v1/locks/a/acquire", `{"max_hold_ms":600000,"min_hold_ms":600000}`)["grant"]
	fill := strings.NewReplacer("GRANT", grant.(string), "LONGEST", strings.Repeat("v", api.StoredSizeMax)).Replace
	for _, request := range []string{
		`acquire {"max_hold_ms":60000,"min_hold_ms":60001}`,
		`acquire {"converts":"GRANT","max_hold_ms":60000}`,
		`acquire {"converts":"GRANT","min_hold_ms":1}`,
		`acquire {"converts":"GRANT","permits":1,"limit":2}`,
		`release {"grant":"GRANT","max_hold_ms":1}`,
		`release {"grant":"GRANT","value":""}`,
		`extend {"grant":"GRANT"}`,
		`extend {"grant":"GRANT","max_hold_ms":1,"value_base64":"dg=="}`,
		`store {"grant":"GRANT"}`,
		`store {"grant":"GRANT","value":"LONGESTv"}`,
		`revoke {"token":"0"}`,
		`revoke {"token":"x"}`,
		`revoke {"token":""}`,
		`revoke {"session":""}`,
		`revoke {"tokens":"7"}`,
		`ask {"token":"7"}`,
		`hold {}`,
		`hold {"hold_key":""}`,
		`hold {"hold_key":"k","max_hold_ms":-1}`,
		`hold {"hold_key":"k","wait_ms":-1}`,
		`hold {"hold_key":"k","force":true}`,
		`free {"hold_key":"k","why":"done"}`,
	} {
		verb, body, _ := strings.Cut(fill(request), " ")
		ts.expect(400, "invalid", "POST", "/v1/locks/a/"+verb, body)
	}
	ts.expect(200, "", "POST", "/v1/locks/a/store", fill(`{"grant":"GRANT","value":"LONGEST"}`))
}
