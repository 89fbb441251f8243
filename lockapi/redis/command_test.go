//go:build external

package redis_test

import (
	"strings"
	"testing"

	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// lockd run holds its locks in Redis if --backend selects it.
func TestCommand(t *testing.T) {
	t.Parallel()
	program := servers.Program(t)
	s, ctx := startServer(t), storetest.Context(t)
	s.client.Set(ctx, "theirs", "native", 0)
	run := storetest.Runner(t, program, s.url())
	if code, out, log := run("x", "--", "redis-cli", "-u", s.url(), "GET", "x"); code != 0 ||
		!strings.HasPrefix(out, "lockd:") {
		t.Errorf("code %d, the key is %q: %s", code, out, log)
	}
	if n := s.client.Exists(ctx, "x").Val(); n != 0 {
		t.Error("the lock is still held")
	}
	if code, _, log := run("--wait", "0", "theirs", "--", "true"); code != 75 || !strings.Contains(log, "prefix=") {
		t.Errorf("another client's lock: code %d: %s", code, log)
	}
	if _, out, log := run("x", "--", program, "ls"); !strings.HasSuffix(out, " -\n") {
		t.Errorf("ls claims to know the waiters: %s%s", out, log)
	}
	if _, out, log := run("x", "--", program, "show", "x"); !strings.Contains(out, "might be waiting") {
		t.Errorf("show claims to know the waiters: %s%s", out, log)
	}
	if code, _, log := run("x", "--", program, "run", "--wait", "100ms", "x", "--", "true"); code != 75 {
		t.Errorf("a run within a run, which Redis does not know: code %d: %s", code, log)
	}
	s.client.Do(ctx, "CONFIG", "SET", "maxmemory", "1gb", "maxmemory-policy", "volatile-lru")
	if code, _, log := run("--quiet", "x", "--", "true"); code != 64 || !strings.Contains(log, "noeviction") {
		t.Errorf("a server that evicts: code %d: %s", code, log)
	}
	s.stop()
	if code, _, log := run("--connect-timeout", "1s", "x", "--", "true"); code != 69 ||
		!strings.Contains(log, "connection refused") {
		t.Errorf("without a server: code %d: %s", code, log)
	}
}
