package resp

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// A connection's limits bound what is outstanding, not what it has served. A missing reset shows
// only on a connection that lives beyond each of them.
func TestConnectionOutlivesItsLimits(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		const rounds = max(pipelineMax, channelsMax, argsMax, transactionKeysMax) + 1
		text := strings.Repeat("x", max(unsentMax, commandSizeMax)/rounds+1)
		for i := range rounds {
			key := fmt.Sprint("k", i)
			lines := []string{
				"WATCH " + key, "MULTI", "SET " + key + " " + text[:commandSizeMax/rounds+1], "DEL " + key, "EXEC",
				"ECHO " + text, "SUBSCRIBE " + key, "UNSUBSCRIBE " + key,
			}
			if i <= listsMax {
				lines = append(lines, "KEYS k*")
			}
			for _, line := range lines {
				if reply := c.ask(line); strings.HasPrefix(reply, "-") {
					t.Fatalf("round %d: %.20s: %s", i, line, reply)
				}
			}
		}
	})
}

// However a transaction ends, the next one starts clean.
func TestEveryEndResetsATransaction(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c, other := connect(), connect()
		for _, end := range []string{"EXEC", "DISCARD", "RESET"} {
			c.want("WATCH watched", "+OK")
			c.want("MULTI", "+OK")
			c.want("SET stale 1", "+QUEUED")
			c.want("GET", "-ERR wrong number of arguments for 'get' command")
			c.ask(end)
			other.want("SET watched "+end, "+OK")
			c.want("EXEC", "-ERR EXEC without MULTI")
			c.want("MULTI", "+OK")
			c.want("SET fresh 1", "+QUEUED")
			c.ask("EXEC")
			c.want("DEL stale", ":0")
			c.want("DEL fresh", ":1")
		}
	})
}

func TestLateWritesStayBounded(t *testing.T) {
	var late lateWrites
	now := time.Now()
	const last = lateWritesMax + 1
	for token := range api.Token(last + 1) {
		late.add(token, now)
	}
	require.LessOrEqual(t, len(late.arrived), lateWritesMax, "the table exceeds its limit")
	require.True(t, late.precedes(last, now), "the latest write is forgotten")
	require.False(t, late.precedes(last, now.Add(-1)), "a write precedes an earlier command")
	require.False(t, late.precedes(last+1, now), "an unknown write precedes a command")
}
