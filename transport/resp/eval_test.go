package resp

import (
	"errors"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/transport/resp/internal/script"
)

// If no worker can start, scripts fail with the reason and everything else works.
func TestNoWorker(t *testing.T) {
	c := dial(t, startServer(t, options{StartWorker: func() (*script.Process, error) {
		return nil, errors.New("no more processes")
	}}))
	for _, line := range []string{"EVAL \"return 1\" 0", "SCRIPT LOAD \"return 1\""} {
		if got := c.ask(line); !strings.HasPrefix(got, "-LOCKD scripts cannot run on this node: no more processes") {
			t.Errorf("%s: got %s; want a text that starts with %q",
				line, got, "-LOCKD scripts cannot run on this node: no more processes")
		}
	}
	c.want("SET k v NX", "+OK")
}

// Within a transaction, scripts and commands see each other's changes.
func TestScriptInTransaction(t *testing.T) {
	c := dial(t, startServer(t, options{}))
	c.ask("SET gone v PX 50000")
	c.ask("MULTI")
	for _, line := range []string{
		"SET k 1 PX 30000", "EVAL \"return {redis.call('incr', KEYS[1]), redis.call('pttl', KEYS[1])}\" 1 k", "DEL gone",
		"EVAL \"return {redis.call('exists', KEYS[1]), redis.call('rpush', 'list', 'a', 'b')}\" 1 gone",
		"GET k", "LRANGE list 0 -1", "EVAL \"return ='\" 0",
	} {
		if got := c.ask(line); got != "+QUEUED" {
			t.Fatalf("%s: got %s; want %s", line, got, "+QUEUED")
		}
	}
	got := c.ask("EXEC")
	if !strings.HasPrefix(got, `*[+OK *[:2 :30000] :1 *[:0 :2] "2" *["a" "b"] -ERR Error compiling script`) {
		t.Errorf("got %v; want a text that starts with %q",
			got, `*[+OK *[:2 :30000] :1 *[:0 :2] "2" *["a" "b"] -ERR Error compiling script`)
	}
}
