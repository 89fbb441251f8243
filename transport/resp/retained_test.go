package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/internal/serving/usage"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// State that idle connections retain is charged to their identity for exactly as long as they
// retain it.
func TestRetainedStateIsCharged(t *testing.T) {
	const limit = 2 << 20
	for _, c := range []struct{ name, before, line, after string }{
		{"transaction", "MULTI", "SET k" + strings.Repeat("x", 500) + "%d v", "DISCARD"},
		{"transaction that runs", "MULTI", "GET k" + strings.Repeat("x", 500) + "%d", "EXEC"},
		{"watched keys", "PING", "WATCH w" + strings.Repeat("x", 500) + "%d", "UNWATCH"},
		{"channels", "HELLO 3", "SUBSCRIBE c" + strings.Repeat("x", 500) + "%d", "UNSUBSCRIBE"},
		{"patterns", "HELLO 3", "PSUBSCRIBE p" + strings.Repeat("x", 500) + "%d:", "PUNSUBSCRIBE"},
		{"anything, and a reset", "HELLO 3", "SUBSCRIBE c" + strings.Repeat("x", 500) + "%d", "RESET"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, address := serveBackend(t, mem.New(), options{})
			table := s.service.Usage.WithLimit(usage.UnreadBytes, limit)
			refused := false
			for conns := 0; !refused; conns++ {
				client := dial(t, address)
				client.ask(c.before)
				for i := range 100 {
					if got := client.ask(fmt.Sprintf(c.line, i)); strings.Contains(got, "quota") {
						refused = true
						break
					}
				}
				if conns > limit/(50<<10) {
					t.Fatalf("%d connections have 50 KiB each, and %d bytes are counted", conns, table.Total(usage.UnreadBytes))
				}
				if refused || conns == 0 {
					before := table.Total(usage.UnreadBytes)
					client.ask(c.after)
					// Its replies also count until the node has written them.
					require.Eventually(t, "fewer bytes to be counted after "+c.after, func() bool {
						return table.Total(usage.UnreadBytes) < before
					})
				}
			}
		})
	}
}
