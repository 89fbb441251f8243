package resp

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// Redis accepts both commands, so a client can send them on the connection that renews its locks.
func TestCommandAboveALimitFailsAlone(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		for _, command := range [][]string{
			{"SET", "k", strings.Repeat("x", commandSizeMax), "NX"},
			append([]string{"DEL"}, slices.Repeat([]string{"k"}, argsMax)...),
		} {
			c.send(encode(command))
			assert.Contains(t, c.readReply(), "LOCKD the command exceeds")
			c.want("EXISTS k", ":0")
		}
	})
}
