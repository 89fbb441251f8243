package resp

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/serving/usage"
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
			withTwoNodes(t, func(n *twoNodes) {
				t := n.t
				table := n.server.service.Usage.WithLimit(usage.UnreadBytes, limit)
				refused := false
				for conns := 0; !refused; conns++ {
					client := n.here()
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
						synctest.Wait()
						before := table.Total(usage.UnreadBytes)
						client.ask(c.after)
						// Its replies also count until the node has written them.
						go func() { _, _ = io.Copy(io.Discard, client.Conn) }()
						synctest.Wait()
						require.Less(t, table.Total(usage.UnreadBytes), before, c.after+" returns no quota")
					}
				}
			})
		})
	}
}
