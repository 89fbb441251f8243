package resp

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
)

// The error names what is too large, whether the command or only its encoding exceeds the limit.
func TestTooLarge(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		for command, want := range map[string]string{
			"'set', 'k', x":          "a string",
			"'rpush', 'k', x":        "a list",
			"'hset', 'k', 'f', x":    "a hash",
			"'sadd', 'k', x":         "a set",
			"'zadd', 'k', 1, x":      "a sorted set",
			"'publish', 'c', x .. x": "a published message",
		} {
			for _, x := range []string{"string.rep('x', 32769)", "string.rep(string.char(0), 32000)"} {
				got := c.ask(`EVAL "local x = ` + x + ` redis.call('set', 'other', 1) redis.pcall(` + command + `)" 0`)
				assert.Regexp(t, "^-LOCKD "+want+" is limited to 32 KiB.*not a task queue or a message bus", got, x)
			}
		}
		c.want("EXISTS k other", ":0")
		largest := strings.Repeat("x", api.ValueSizeMax)
		for _, command := range [][]string{{"SET", "k"}, {"PUBLISH", "c"}} {
			c.send("*3\r\n" + bulks(command[0], command[1], largest))
			assert.NotContains(t, c.readReply(), "LOCKD")
			c.send("*3\r\n" + bulks(command[0], command[1], largest+"x"))
			assert.Contains(t, c.readReply(), "is limited to 32 KiB")
		}
	})
}

func bulks(all ...string) string {
	var r reply
	for _, text := range all {
		r.bulk(text)
	}
	return string(r.bytes)
}
