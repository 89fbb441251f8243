package operate

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/lockd-io/lockd/cmd/internal/cli"
)

// The first endpoint is not a node. The second lists a node's own session, one that ends by itself,
// and, on another page, two more.
func TestSessionsAcrossPagesAndNodes(t *testing.T) {
	foreign := httptest.NewServer(http.NotFoundHandler())
	defer foreign.Close()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.EscapedPath() + r.FormValue("after") {
		case "/v1/status":
			fmt.Fprint(w, `{"nodes":[]}`)
		case "/v1/sessions":
			fmt.Fprint(w, `{"sessions":[{"session":"1","label":"node n1"},{"session":"2"}],"more":"2"}`)
		case "/v1/sessions2":
			fmt.Fprint(w, `{"sessions":[{"session":"3","label":"node x","identity":"app","age_ms":2000,
				"holds":5,"hold_names":["a"],"waits":1,"wait_names":["b"]},{"session":"4"}],"hold_names":["k"]}`)
		case "/v1/sessions/2/end":
			http.Error(w, `{"code":"no_session"}`, http.StatusNotFound)
		case "/v1/identities/a%2Fb/end":
			fmt.Fprint(w, `{"ended":9}`)
		default:
			fmt.Fprint(w, `{"ended":1}`)
		}
	}))
	defer node.Close()
	term := &terminal{t: t, endpoint: foreign.Listener.Addr().String() + "," + node.Listener.Addr().String()}
	term.run("sessions", 0, `(?s)\n1 +node n1 .*\n3 +node x +app +2s +5: a \.\.\. +b\n.*without a session: k`)
	term.run("sessions end --label n", cli.ExitUsage, `WAITS FOR\n2 `)
	term.run("sessions end --label n --yes", 0, "^ended 2:")
	term.run("sessions end --identity a/b --yes --json", 0, `"ended": 9`)
	term.run("sessions end 1 3 4", 0, "^ended 3:")
	term.run("sessions end 3 2", cli.ExitFailure, "^session 2: ")
	term.run("sessions end 0", cli.ExitUsage, "not a session ID")
	term.run("sessions --identity=", cli.ExitUsage, "has no value")
}
