package resp

import (
	"slices"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// shortestLine returns a command with the fewest arguments, where all keys are key.
func shortestLine(name string, k command, key string) string {
	words := []string{name}
	for i := 1; i < max(k.arity, -k.arity); i++ {
		if i == k.keys[0] || i == k.keys[1] {
			words = append(words, key)
		} else {
			words = append(words, "1")
		}
	}
	return strings.Join(words, " ")
}

// The test takes the commands from the server's table, so it includes every new one.
func TestEveryCommandChecksRights(t *testing.T) {
	policy := "identities: [{name: anna, auth-tokens: [" + access.HashAuthToken("anna") +
		"], rules: [{prefix: mine/, rights: [read]}]}]\n"
	_, address := serveWith(t, newBackend(t), service.Options{Authorizer: accesstest.Open(t, policy)}, options{})
	stranger, anna := dial(t, address), dial(t, address)
	anna.want("AUTH anna", "+OK")
	wantDenied := func(c *testClient, line, code string) {
		t.Helper()
		if reply := c.ask(line); !strings.HasPrefix(reply, code) {
			t.Errorf("%s: got %s, want %s", line, reply, code)
		}
	}
	for name, k := range servedCommands() {
		line := shortestLine(name, k, "mines/x")
		if !slices.Contains([]string{"auth", "hello", "quit", "reset"}, name) {
			wantDenied(stranger, line, "-NOAUTH")
		}
		if strings.HasSuffix(name, "lmove") {
			line = strings.Replace(line, "1 1", "LEFT LEFT", 1)
		}
		if k.keys[0] > 0 && name != "watch" { // its EXEC is denied instead: see TestHiddenKeys
			wantDenied(anna, line, "-NOPERM")
		}
	}
	for _, line := range []string{`EVAL "return 1" 0`, `SCRIPT LOAD "return 1"`, "MGET mine/x mines/x", "SET mine/x 1"} {
		wantDenied(anna, line, "-NOPERM")
	}
	anna.want("EXISTS mine/x", ":0")
}
