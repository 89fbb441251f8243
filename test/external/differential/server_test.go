//go:build external

package differential

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A server is one side of a comparison.
type server struct {
	t       *testing.T
	address string
	clients []*connection // these send the inputs
	// inspectors read and delete the keys, with one connection for each database in use.
	inspectors []*connection
}

func newServer(t *testing.T, address string, databases int) *server {
	t.Helper()
	s := &server{t: t, address: address}
	for database := range databases {
		inspector := dial(t, address, 2)
		require.Equal(t, "OK", inspector.ask(command{"SELECT", strconv.Itoa(database)})[0].text)
		s.inspectors = append(s.inspectors, inspector)
	}
	t.Cleanup(func() { hangUp(slices.Concat(s.clients, s.inspectors)) })
	return s
}

func hangUp(connections []*connection) {
	for _, c := range connections {
		_ = c.Close() // nothing is in flight
	}
}

// connect replaces the clients with one for each protocol.
func (s *server) connect(protocols []int) {
	hangUp(s.clients)
	s.clients = nil
	for _, protocol := range protocols {
		s.clients = append(s.clients, dial(s.t, s.address, protocol))
	}
}

// inspect is like ask, for commands that must succeed.
func (c *connection) inspect(commands ...command) []value {
	c.t.Helper()
	replies := c.ask(commands...)
	for i, reply := range replies {
		require.False(c.t, reply.isError(), "%v: %v: %v", c.RemoteAddr(), commands[i], reply)
	}
	return replies
}

// forEachKey sends a command for each key of the connection's database.
func (c *connection) forEachKey(name string) (keys, replies []value) {
	keys = c.inspect(command{"KEYS", "*"})[0].items
	commands := make([]command, len(keys))
	for i, key := range keys {
		commands[i] = command{name, key.text}
	}
	return keys, c.inspect(commands...)
}

// clear deletes all keys.
func (s *server) clear() {
	for _, c := range s.inspectors {
		c.forEachKey("DEL")
	}
}

// A keyspace has each key's type, content and expiry, by its database and name.
type keyspace map[string]value

// readers has the command that reads each type, without its key.
var readers = map[string]command{
	"string": {"GET"},
	"hash":   {"HGETALL"},
	"list":   {"LRANGE", "0", "-1"},
	"set":    {"SMEMBERS"},
	"zset":   {"ZRANGE", "0", "-1", "WITHSCORES"},
}

// keys reads all keys.
func (s *server) keys() keyspace {
	all := keyspace{}
	for database, c := range s.inspectors {
		keys, types := c.forEachKey("TYPE")
		var commands []command
		for i, key := range keys {
			require.Contains(s.t, readers, types[i].text, "%s: the type of %v", s.address, key)
			read := slices.Insert(slices.Clone(readers[types[i].text]), 1, key.text)
			commands = append(commands, read, command{"PTTL", key.text})
		}
		replies := c.inspect(commands...)
		for i, key := range keys {
			state := []value{types[i], canonicalContent(types[i].text, replies[2*i]), replies[2*i+1].reading(time.Millisecond)}
			all[strconv.Itoa(database)+"/"+strconv.QuoteToASCII(key.text)] = value{kind: '*', items: state}
		}
	}
	return all
}

// canonicalContent removes from a key's content what is not part of its state.
func canonicalContent(kind string, content value) value {
	switch kind {
	case "hash":
		return content.unordered(2)
	case "set":
		return content.unordered(1)
	case "zset":
		for i := 1; i < len(content.items); i += 2 {
			content.items[i].kind = ',' // Redis's versions spell scores differently
		}
	}
	return content
}

func (k keyspace) agrees(other keyspace, tolerance time.Duration) bool {
	return maps.EqualFunc(k, other, func(a, b value) bool { return a.agrees(b, tolerance) })
}

func (k keyspace) String() string {
	var shown []string
	for _, name := range slices.Sorted(maps.Keys(k)) {
		shown = append(shown, name+"="+k[name].String())
	}
	return "{" + strings.Join(shown, ", ") + "}"
}
