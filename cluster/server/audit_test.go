package server

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/serving/access"
)

// The audit log records each request once, with its action and effect.
func TestAuditLines(t *testing.T) {
	t.Parallel()
	policy := "identities:\n"
	for name, rights := range map[string]string{
		"a": "acquire, release, admin", "b": "acquire, no-script", "c": "read",
	} {
		policy += fmt.Sprintf("  - {name: %s, auth-tokens: [%s], rules: [{prefix: '', rights: [%s]}]}\n",
			name, access.HashAuthToken(name), rights)
	}
	var log strings.Builder
	s := startWithPolicy(t, policy, &log)

	held := s.post(t, "a", "/v1/locks/x/acquire", "", `{"max_hold_ms":600000}`, http.StatusOK)
	grant := fmt.Sprintf(`{"grant":%q}`, held["grant"])
	s.post(t, "c", "/v1/locks/x/release", "", grant, http.StatusForbidden)
	s.post(t, "a", "/v1/locks/x/ask", "", "{}", http.StatusOK)
	s.post(t, "a", "/v1/locks/x/revoke", "", `{"token":"5"}`, http.StatusOK)
	s.post(t, "a", "/v1/locks/y/hold", "", `{"hold_key":"secret"}`, http.StatusOK)
	s.post(t, "a", "/v1/locks/y/free", "", `{"hold_key":"secret"}`, http.StatusOK)
	s.post(t, "a", "/v1/members", "", `{"action":"remove","id":"n9"}`, http.StatusConflict)
	s.post(t, "b", "/v1/members", "", `{"action":"remove","id":"n8"}`, http.StatusForbidden)
	s.post(t, "a", "/v1/upgrade/finalize", "", `{"dry_run":true}`, http.StatusOK)
	s.post(t, "b", "/v1/backup", "", "{}", http.StatusForbidden)
	s.post(t, "a", "/v1/locks/x/revoke", "", "{}", http.StatusOK)
	s.post(t, "a", "/v1/identities/unknown/end", "", "{}", http.StatusOK)

	conn, err := net.Dial("tcp", s.address())
	require.NoError(t, err)
	defer conn.Close()
	replies := bufio.NewReader(conn)
	for _, c := range [][2]string{
		{"AUTH a", "+OK"}, {"SET k v", "+OK"}, {"AUTH b", "+OK"}, {"DEL k", "-NOPERM"},
		{"EVAL return 0", `-NOPERM b needs the right "script" to run scripts`},
	} {
		words := strings.Fields(c[0])
		request := fmt.Sprintf("*%d\r\n", len(words))
		for _, word := range words {
			request += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
		}
		fmt.Fprint(conn, request)
		if got, err := replies.ReadString('\n'); !strings.HasPrefix(got, c[1]) {
			t.Errorf("%s: got %q, %v; want a reply that starts with %q", c[0], got, err, c[1])
		}
	}

	require.NoError(t, s.Abort())
	for _, want := range []string{
		`"POST /v1/locks/{name}/release","names":["x"],"outcome":"denied"`,
		`"done","reason":"holds ended: 0, only with token 5"`,
		`"done","reason":"holds ended: 1"`,
		`/hold","names":["y"],"outcome":"done"`,
		`/free","names":["y"],"outcome":"done"`,
		`"POST /v1/members","names":["remove n9"],"outcome":"failed"`,
		`"POST /v1/members","names":["remove n8"],"outcome":"denied"`,
		`"POST /v1/upgrade/finalize","outcome":"done","reason":"dry run"`,
		`"POST /v1/backup","outcome":"denied"`,
		`"done","reason":"holders asked: 0 of 1"`,
		`"done","reason":"sessions, locks, keys and leases ended: 0"`,
		`"delete or expire another client's key"`,
	} {
		if strings.Count(log.String(), want) != 1 {
			t.Errorf("want %s once in:\n%s", want, &log)
		}
	}
}
