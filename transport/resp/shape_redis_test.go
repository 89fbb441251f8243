//go:build external

package resp

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/redistest"
)

// A shape is a reply with the types that it has on the wire, which client libraries hide.
type shape struct {
	kind     byte
	text     string
	elements []shape
}

func (c *testClient) askShape(line string) shape {
	c.send(line + "\r\n")
	return c.readShape()
}

func (c *testClient) readShape() shape {
	line, err := c.from.ReadString('\n')
	require.NoError(c.t, err)
	s := shape{kind: line[0], text: strings.TrimSpace(line[1:])}
	n, _ := strconv.Atoi(s.text)
	switch {
	case s.kind != ':' && n < 0:
		s.kind = 'n' // the null of RESP2
	case s.kind == '$' || s.kind == '=':
		text := make([]byte, n+2)
		_, err := io.ReadFull(c.from, text)
		require.NoError(c.t, err)
		s.text = strings.TrimPrefix(string(text[:n]), "txt:")
	case s.kind == '%':
		n *= 2
		fallthrough
	case s.kind == '*' || s.kind == '~' || s.kind == '>':
		for range n {
			s.elements = append(s.elements, c.readShape())
		}
	}
	return s
}

// compareShapes reports where ours differs from theirs in more than values. A list, whose elements
// are all of one type, can have any length. Anything else is a record, which clients index.
func compareShapes(t *testing.T, path string, ours, theirs shape) {
	t.Helper()
	all := theirs.elements
	isList := !slices.ContainsFunc(all, func(e shape) bool { return e.kind != all[0].kind })
	if ours.kind != theirs.kind || !isList && len(ours.elements) != len(all) {
		t.Errorf("%s: got %c%.60s; want %c%.60s", path, ours.kind, ours.text, theirs.kind, theirs.text)
		return
	}
	for i := 0; i < len(ours.elements) && len(all) > 0; i++ {
		got, want := ours.elements[i], all[min(i, len(all)-1)]
		if ours.kind == '%' && !isList && i%2 == 0 && got.text != want.text {
			t.Errorf("%s: got the key %s; want %s", path, got.text, want.text)
		}
		compareShapes(t, fmt.Sprintf("%s[%d]", path, i), got, want)
	}
}

// compareReplies sends each line to both servers, in both protocol versions.
func compareReplies(t *testing.T, ours, theirs *testClient, lines ...string) {
	t.Helper()
	for _, hello := range []string{"HELLO 2", "HELLO 3"} {
		ours.askShape(hello)
		theirs.askShape(hello)
		for _, line := range lines {
			compareShapes(t, hello+": "+line, ours.askShape(line), theirs.askShape(line))
		}
	}
}

func dialClustered(t *testing.T) *testClient {
	b := &clustered{Backend: newBackend(t), changed: make(chan struct{})}
	b.status.Nodes = []admin.NodeStatus{{ID: "a", Address: "10.0.0.1:7600"}}
	b.set("a", "a")
	_, address := serveBackend(t, b, options{})
	return dial(t, address)
}

// connecting has what clients send to any server before their first key command.
var connecting = []string{
	"HELLO", "HELLO 4", "AUTH x", "PING", "PING x", "ECHO x", "SELECT 0", "TIME", "ROLE", "WAIT 0 0",
	"INFO", "INFO server", "INFO replication", "INFO cluster",
	"CLIENT ID", "CLIENT SETNAME me", "CLIENT GETNAME", `CLIENT SETNAME ""`, "CLIENT GETNAME", "CLIENT NO-EVICT on",
	"CLIENT REPLY on", "CLIENT TRACKING off", "CLIENT other",
	"CONFIG GET notify-keyspace-events", "CONFIG GET other", "CONFIG GET", "CONFIG SET notify-keyspace-events AKE",
	"CONFIG SET other 1", "CONFIG other",
	"COMMAND COUNT", "COMMAND LIST", "COMMAND INFO GET other", "COMMAND DOCS other", "COMMAND other",
	"COMMAND GETKEYS MSET a 1 b 2", "COMMAND GETKEYS EVAL x 1 a b", "COMMAND GETKEYS EVAL x 0", "COMMAND GETKEYS PING x",
	"COMMAND GETKEYS GET a b", "COMMAND GETKEYS other a", "COMMAND GETKEYS",
	`SCRIPT LOAD "return 1"`, "SCRIPT EXISTS 0",
}

func TestShapesAgainstRedis(t *testing.T) {
	ours, theirs := dial(t, startServer(t, options{})), dial(t, redistest.Start(t, false).Address)
	compareReplies(t, ours, theirs, slices.Concat(connecting, []string{"CLUSTER SLOTS", "CLUSTER INFO"})...)
	for _, line := range []string{"MSET a 1 b 2", "BLPOP a b 0", "EVAL x 2 a b c", "EVALSHA x 0 a", "EVAL x 2 a"} {
		ours.want("COMMAND GETKEYS "+line, theirs.ask("COMMAND GETKEYS "+line))
	}
}

func TestShapesAgainstRedisCluster(t *testing.T) {
	server := redistest.Start(t, false, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(porttest.Port(t)))
	ours, theirs := dialClustered(t), dial(t, server.Address)
	theirs.want("CLUSTER ADDSLOTSRANGE 0 16383", "+OK")
	compareReplies(t, ours, theirs, slices.Concat(connecting, []string{
		"CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES", "CLUSTER INFO", "CLUSTER MYID", "CLUSTER other", "READONLY",
		"READWRITE",
	})...)
	got, want := ours.askShape("CLUSTER NODES").text, theirs.askShape("CLUSTER NODES").text
	if len(strings.Fields(got)) != len(strings.Fields(want)) {
		t.Errorf("CLUSTER NODES: got %q; want the columns of %q", got, want)
	}
	got = ours.askShape("CLUSTER INFO").text
	for line := range strings.Lines(theirs.askShape("CLUSTER INFO").text) {
		field := line[:strings.LastIndex(line, ":")+1]
		if !strings.Contains(got, field) && !strings.HasPrefix(field, "total_") {
			t.Errorf("CLUSTER INFO: got %q; want the field %s", got, field)
		}
	}
}

func TestShapesAgainstSentinel(t *testing.T) {
	master := strings.Replace(redistest.Start(t, false).Address, ":", " ", 1)
	config := filepath.Join(t.TempDir(), "sentinel.conf")
	require.NoError(t, os.WriteFile(config, []byte("sentinel monitor mymaster "+master+" 1\n"), 0o600))
	compareReplies(t, dialClustered(t), dial(t, redistest.Start(t, false, config, "--sentinel").Address),
		"SENTINEL MASTERS", "SENTINEL MASTER mymaster", "SENTINEL MASTER other", "SENTINEL REPLICAS mymaster",
		"SENTINEL SENTINELS mymaster", "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "SENTINEL CKQUORUM mymaster")
}

// Each entry of COMMAND has the shape, arity and key positions of Redis's entry.
func TestCommandEntriesAgainstRedis(t *testing.T) {
	ours, theirs := dial(t, startServer(t, options{})), dial(t, redistest.Start(t, false).Address)
	for _, hello := range []string{"HELLO 2", "HELLO 3"} {
		compareShapes(t, hello, ours.askShape(hello), theirs.askShape(hello))
		for _, got := range ours.askShape("COMMAND").elements {
			name := got.elements[0].text
			want := theirs.askShape("COMMAND INFO " + name).elements[0]
			if len(want.elements) == 0 { // it is lockd's own, or newer than this Redis
				continue
			}
			for i := range want.elements[8].elements { // key specifications can start with a comment
				if spec := &want.elements[8].elements[i]; spec.elements[0].text == "notes" {
					spec.elements = spec.elements[2:]
				}
			}
			want.elements[9] = shape{kind: want.elements[2].kind} // lockd lists no subcommands
			compareShapes(t, hello+": "+name, got, want)
			if name == "zrank" || name == "zrevrank" { // Redis 7.2 has added an option
				want.elements[1].text = "-3"
			}
			for _, i := range []int{1, 3, 4, 5} {
				if got.elements[i].text != want.elements[i].text {
					t.Errorf("%s[%d]: got %s; want %s", name, i, got.elements[i].text, want.elements[i].text)
				}
			}
		}
	}
}
