package web

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/accesstest"
)

func (ts *testServer) post(status int, code, path, body string, args ...any) document {
	ts.t.Helper()
	return ts.expect(status, code, "POST", "/v1/"+path, fmt.Sprintf(body, args...))
}

func (ts *testServer) resumeFor(status int, code string, ticket any) document {
	ts.t.Helper()
	return ts.post(status, code, "tickets/resume", `{"ticket":%q,"max_hold_ms":1000}`, ticket)
}

func TestTicketWithoutSessions(t *testing.T) {
	for mode, prefix := range map[string]string{
		`"mode":"exclusive"`: "lockd1.eA.", `"mode":"shared"`: "lockd2.1.s.eA.", `"permits":2,"limit":3`: "lockd2.1.2of3.eA.",
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBackend(t)
			ts, other := newTestServer(t, b), newTestServer(t, b.Another())
			const detach = `{"grant":%q,"max_hold_ms":60000}`
			grant := ts.post(200, "", "locks/x/acquire", `{"max_hold_ms":1000,%s}`, mode)["grant"]
			detached := ts.post(200, "", "locks/x/detach", detach, grant)
			first := detached["ticket"]
			assert.Equal(t, document{"ticket": first, "expires_in_ms": 60000.0, "keeps_ticket": false}, detached)
			assert.Contains(t, first, prefix)
			assert.Equal(t, detached, other.post(200, "", "locks/x/detach", detach, grant), "a retry")
			ts.post(404, "not_held", "locks/x/release", `{"grant":%q}`, grant)

			ts.resumeFor(200, "", first)
			other.resumeFor(409, "busy", first)
			time.Sleep(2 * time.Second) // the worker has crashed
			grant = ts.resumeFor(200, "", first)["grant"]
			ts.post(200, "", "locks/x/release", `{"grant":%q,"failed":true}`, grant)

			grant = ts.resumeFor(200, "", first)["grant"]
			next := ts.post(200, "", "locks/x/detach", `{"grant":%q,"max_hold_ms":60000,"ticket":%q}`, grant, first)
			assert.Equal(t, true, next["keeps_ticket"])
			grant = ts.resumeFor(200, "", next["ticket"])["grant"]
			ts.resumeFor(410, "hold_ended", first)
			require.Equal(t, 1, ts.holders("x"))
			ts.post(200, "", "locks/x/release", `{"grant":%q}`, grant)
			require.Zero(t, ts.holders("x"))
			ts.resumeFor(410, "hold_ended", next["ticket"])
		})
	}
}

// A library's set passes through an HTTP worker with a session, which needs the right to every
// name.
func TestTicketOfSet(t *testing.T) {
	b := newBackend(t)
	ts := newTestServer(t, b)
	client, err := lockapi.New(b.Another(), lockapi.Options{TTL: time.Hour})
	require.NoError(t, err)
	defer client.Close(t.Context())
	g, err := client.All(lockapi.Exclusive("z"), lockapi.Shared("a")).Acquire(t.Context())
	require.NoError(t, err)
	ticket, err := g.Detach(t.Context(), time.Hour)
	require.NoError(t, err)

	restricted := newTestServer(t, b.Another())
	restricted.service.Authorizer = accesstest.Open(t, "identities: []\nanyone: [{prefix: z, rights: [acquire]}]\n")
	restricted.resumeFor(401, "unauthenticated", ticket)
	restricted.post(401, "unauthenticated", "tickets/discard", `{"ticket":%q}`, ticket)
	ts.resumeFor(400, "invalid", ticket[1:])
	ts.post(400, "invalid", "tickets/resume", `{"ticket":%q}`, ticket)

	session := ts.post(200, "", "sessions", `{"ttl_ms":3600000}`)
	inSession := func(status int, code, path, body string, args ...any) document {
		body = fmt.Sprintf(`{"session":%q,%s}`, session["session"], fmt.Sprintf(body, args...))
		return ts.expect(status, code, "POST", "/v1/"+path, body, fmt.Sprint(headerSecret, ": ", session["secret"]))
	}
	resumed := inSession(200, "", "tickets/resume", `"ticket":%q`, ticket)
	assert.Regexp(t, `^\[map\[mode:exclusive name:z token:\d+\] map\[mode:shared name:a token:\d+\]\]$`,
		fmt.Sprint(resumed["locks"]))
	inSession(409, "mode_conflict", "locks/a/detach", `"grant":%q,"max_hold_ms":60000`, resumed["grant"])
	next := inSession(200, "", "locks/a/detach", `"grant":%q,"max_hold_ms":60000,"ticket":%q`, resumed["grant"], ticket)
	for range 2 {
		ts.post(200, "", "tickets/discard", `{"ticket":%q}`, next["ticket"])
		assert.Zero(t, ts.holders("a")+ts.holders("z"))
	}
}
