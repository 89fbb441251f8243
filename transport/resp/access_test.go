package resp

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// With a policy, the password is an auth token. An empty one fails, even if anonymous clients have
// rights.
func TestLoginNeedsAnAuthToken(t *testing.T) {
	text := "identities: [{name: me, auth-tokens: [" + access.HashAuthToken("me") +
		"], rules: []}]\nanyone: [{prefix: public, rights: [read]}]\n"
	authorizer := accesstest.Open(t, text)
	for password, want := range map[string]bool{"me": true, "wrong": false, "": false} {
		c := &conn{server: &server{service: &service.Service{Usage: usage.New()}}}
		c.who.Store(authorizer.Caller(protocolName, nil, nil))
		x := &call{conn: c}
		if known := x.login("default", password); known != want || strings.Contains(string(x.bytes), "WRONGPASS") == want {
			t.Errorf("%q: got %t, %q; want known: %t, and otherwise WRONGPASS", password, known, x.bytes, want)
		}
	}
}

// go-redis 9.24 presents a rotated auth token only on a new connection, and does not redial after
// NOPERM.
func TestRemovedAuthTokenClosesItsConnections(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "policy.yaml")
	allow := func(hashes string) {
		text := "identities: [{name: app, auth-tokens: [" + hashes + "], rules: [{prefix: '', rights: [acquire]}]}]\n"
		require.NoError(t, os.WriteFile(file+".new", []byte(text), 0o600))
		require.NoError(t, os.Rename(file+".new", file))
	}
	allow(access.HashAuthToken("old") + ", " + access.HashAuthToken("new"))
	authorizer, err := access.Open(access.Options{Policy: file})
	require.NoError(t, err)
	t.Cleanup(authorizer.Close)
	_, address := serveWith(t, newBackend(t), service.Options{Authorizer: authorizer}, options{})
	login := func(authToken string) *testClient {
		c := dial(t, address)
		require.Equal(t, "+OK", c.ask("AUTH "+authToken))
		return c
	}
	idle, blocked, subscriber, rotated := login("old"), login("old"), login("old"), login("new")
	require.Equal(t, "+OK", idle.ask("SET x v NX"))
	blocked.send("PING\r\nBLPOP signal 0\r\n")
	blocked.wantReplies("+PONG")
	subscriber.ask("SUBSCRIBE released")

	allow(access.HashAuthToken("new"))
	for name, c := range map[string]*testClient{"idle": idle, "blocked": blocked, "subscriber": subscriber} {
		require.NoError(t, c.SetReadDeadline(time.Now().Add(time.Minute)))
		_, err := c.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF, name)
	}
	require.Equal(t, "+OK", rotated.ask("SET x v IFEQ v"))
}

// WATCH, LOCKD.FENCE, KEYS and SCAN reveal nothing about an unreadable key.
func TestHiddenKeys(t *testing.T) {
	b := newBackend(t)
	all, own := "{prefix: '', rights: [acquire, release]}", "{prefix: mine, rights: [acquire]}"
	authorizer := accesstest.Open(t,
		"identities: [{name: all, auth-tokens: ["+access.HashAuthToken("all")+"], rules: ["+all+
			"]}, {name: me, auth-tokens: ["+access.HashAuthToken("me")+"], rules: ["+own+"]}]\n")
	_, address := serveWith(t, b, service.Options{Authorizer: authorizer}, options{})
	one, two := dial(t, address), dial(t, address)
	one.ask("AUTH all")
	two.ask("AUTH me")
	one.ask("SET theirs v")
	for _, lines := range [][]string{{"LOCKD.FENCE theirs v"}, {"WATCH theirs", "MULTI", "SET mine v", "EXEC"},
		{"EVAL \"return redis.call('get', 'theirs')\" 0"}, {"KEYS *"}, {"SCAN 0"}, {"SCAN 0 MATCH min*"},
		{"SCAN 0 MATCH [mt]*"}} {
		got := ""
		for _, line := range lines {
			got = two.ask(line)
		}
		if !strings.HasPrefix(got, "-NOPERM") {
			t.Errorf("%q: got %s; want a text that starts with %q", lines, got, "-NOPERM")
		}
	}
	one.ask("SET mine1 v")
	two.want("SCAN 0 MATCH mine*", `*["0" *["mine1"]]`)
	borrowed, _ := one.scan("0", "COUNT 1")
	if got := two.ask("SCAN " + borrowed); !strings.HasPrefix(got, "-NOPERM") {
		t.Errorf("with another identity's cursor: %s", got)
	}
	// A script can continue, and its effect on other keys depends only on those.
	if got := two.ask("EVAL \"redis.pcall('get', 'theirs') redis.call('get', 'mine') return " +
		"redis.call('set', 'mine2', 'v')\" 0"); got != "+OK" {
		t.Errorf("got %v; want %v", got, "+OK")
	}
}

// Every command first reads its keys, but a denial names the right that suffices for all of it.
func TestDenialNamesSufficientRight(t *testing.T) {
	ask := askAs(t, newBackend(t), "mine/")
	for line, right := range map[string]string{
		"SET x v NX PX 1000": "acquire", "SETNX x v": "acquire", "HSET x f 1": "acquire", "DELIFEQ x v": "acquire",
		`EVAL "if redis.call('exists', 'x') == 0 then return redis.call('set', 'x', 'v') end" 0`: "acquire",
		"DEL x": "release", "PEXPIRE x 1": "release", "GET x": "read", "LOCKD.FENCE x v": "read",
	} {
		if got := ask("anna", line); !strings.HasPrefix(got, "-NOPERM anna needs the right to "+right+` "x"`) {
			t.Errorf("%s: got %s; want a text that starts with %q",
				line, got, "-NOPERM anna needs the right to "+right+` "x"`)
		}
	}
}

// annaBenAndRoot returns a policy in which all three may acquire any name, and root may release it.
func annaBenAndRoot(t *testing.T) *access.Authorizer {
	identity := func(name, rights string) string {
		return fmt.Sprintf("- {name: %s, auth-tokens: [%s], rules: [{prefix: '', rights: [%s]}]}\n",
			name, access.HashAuthToken(name), rights)
	}
	return accesstest.Open(t,
		"identities:\n"+identity("anna", "acquire")+identity("ben", "acquire")+identity("root", "acquire, release"))
}

// While a process runs under a manual hold, a Redis client can neither replace the hold nor take
// the name for its own key.
func TestLockByHandWithGuest(t *testing.T) {
	b := newBackend(t)
	s, address := serveWith(t, b, service.Options{}, options{})
	anna := s.service.Authorizer.Caller("gRPC", nil, nil)
	hold := admin.HoldRequest{Name: "x", By: admin.Person{Who: "anna", Key: "k"}}
	if held, _, err := s.service.Hold(t.Context(), anna, hold); err != nil || !held {
		t.Fatalf("got %v, %v; want the hold", held, err)
	}
	client, err := lockapi.New(b.Another(), lockapi.Options{TTL: time.Hour})
	require.NoError(t, err)
	defer client.Close(t.Context())
	guest, err := client.Mutex("x").WithHoldKey("k").TryAcquire(t.Context())
	require.NoError(t, err)
	c := dial(t, address)
	if got := c.ask("SET x mine"); !strings.HasPrefix(got, "-") || !guest.Valid() {
		t.Errorf("SET: %s", got)
	}
}

// Every client that may lock a key can read its value, so the value does not allow releasing,
// extending or replacing another identity's lock.
func TestLockOfAnotherIdentity(t *testing.T) {
	b := newBackend(t)
	authorizer := annaBenAndRoot(t)
	_, address := serveWith(t, b, service.Options{Authorizer: authorizer}, options{})
	as := func(name, line string) string {
		c := dial(t, address)
		c.ask("AUTH " + name)
		return c.ask(line)
	}
	const free = `EVAL "if redis.call('get', 'x') == ARGV[1] then return redis.call('del', 'x') end return 0" 0 v`
	for _, owner := range []string{"anna", "root"} { // the client that releases it
		for _, step := range []struct{ who, line, want string }{
			{"anna", "SET x v NX PX 60000", "+OK"},
			{"ben", "GET x", `"v"`},
			{"ben", free, "-NOPERM"},
			{"ben", `EVAL "return redis.call('pexpire', 'x', 1, 'LT', ARGV[1])" 0 v`, "-"},
			{"ben", `EVAL "if redis.call('get', 'x') == ARGV[1] then return redis.call('set', 'x', 'w') end" 0 v`, "-NOPERM"},
			{"anna", `EVAL "if redis.call('get', 'x') == ARGV[1] then return redis.call('pexpire', 'x', 90000) end" 0 v`, ":1"},
			{owner, free, ":1"},
		} {
			if got := as(step.who, step.line); !strings.HasPrefix(got, step.want) {
				t.Errorf("%s: %s: %s, not %s", step.who, step.line, got, step.want)
			}
		}
	}
}

// A hash with one field is a Redisson lock with one holder. A hash with more can belong to several
// clients, such as readers.
func TestHashOfAnotherIdentity(t *testing.T) {
	b := newBackend(t)
	ask := askAs(t, b, "")
	for _, step := range []struct{ who, line, want string }{
		{"anna", "HSET x anna:1 1", ":1"},
		{"ben", "HDEL x anna:1", "-NOPERM"},
		{"ben", "HINCRBY x anna:1 1", "-NOPERM"},
		{"ben", "HSET x ben:1 1", "-NOPERM"},
		{"ben", "PEXPIRE x 1", "-NOPERM"},
		{"anna", "HINCRBY x anna:1 1", ":2"},
		{"anna", "HDEL x anna:1", ":1"},
		{"anna", "HSET x mode read anna:1 1", ":2"},
		{"ben", `EVAL "if redis.call('hget', 'x', 'mode') == 'read' then return redis.call('hset', 'x', 'ben:1', 1) end" 0`,
			":1"},
		{"anna", "HDEL x anna:1", ":1"},
		{"ben", "HDEL x ben:1 mode", ":2"},

		{"anna", "HSET x mode write anna:1:write 1", ":2"}, // one holder, which can also read
		{"ben", "DEL x mode", "-NOPERM"},
		{"ben", "DEL x anna:1:write", "-NOPERM"},
		{"ben", `EVAL "return redis.call('hset', 'x', 'mode', 'read', 'ben:1', 1)" 0`, "-NOPERM"},
		{"anna", "HSET x anna:1:write 2 anna:1 1", ":1"},
		{"ben", "DEL x mode", "-NOPERM"},
		{"ben", "DEL x anna:1", "-NOPERM"},
		{"anna", "DEL x anna:1", ":1"},

		{"anna", "HSET x mode read anna:1 1", ":2"}, // other readers can join without affecting anna
		{"ben", "DEL x mode", "-NOPERM"},
		{"ben", "SET x mode", "-NOPERM"},
		{"ben", "HSET x mode write", "-NOPERM"},
		{"ben", "HINCRBY x ben:1 1", ":1"},
		{"anna", "HDEL x anna:1", ":1"},
		{"ben", "DEL x ben:1", ":1"},
	} {
		if got := ask(step.who, step.line); !strings.HasPrefix(got, step.want) {
			t.Errorf("%s: %s: %s, not %s", step.who, step.line, got, step.want)
		}
	}
}

// A client that has lost its right to a name can still release its lock. The test uses two nodes,
// only one of which has the new policy.
func TestReleaseWithoutTheRight(t *testing.T) {
	b := newBackend(t)
	before, after := askAs(t, b, "x"), askAs(t, b.Another(), "other")
	const free = `EVAL "if redis.call('get', 'x') == ARGV[1] then return redis.call('del', 'x') end return 0" 0 v`
	for _, step := range []struct {
		ask             func(who, line string) string
		who, line, want string
	}{
		{before, "anna", "SET x v NX", "+OK"},
		{after, "anna", "PEXPIRE x 60000", "-NOPERM"},
		{after, "anna", "SET x v XX", "-NOPERM"},
		{after, "ben", free, "-NOPERM"},
		{after, "anna", free, ":1"},
		{after, "anna", free, "-NOPERM"},
	} {
		if got := step.ask(step.who, step.line); !strings.HasPrefix(got, step.want) {
			t.Errorf("%s: %s: %s, not %s", step.who, step.line, got, step.want)
		}
	}
}

// Releasing by script needs only the script right. The read right is not enough.
func TestReleaseByScriptAlone(t *testing.T) {
	b := newBackend(t)
	for _, c := range []struct{ rights, want string }{{"acquire", "+OK"}, {"read", "-NOPERM"}, {"script", ":1"}} {
		authorizer := accesstest.Open(t, "identities: [{name: anna, auth-tokens: ["+access.HashAuthToken("anna")+
			"], rules: [{prefix: '', rights: ["+c.rights+"]}]}]\n")
		_, address := serveWith(t, b.Another(), service.Options{Authorizer: authorizer}, options{})
		client := dial(t, address)
		client.ask("AUTH anna")
		line := "SET x v NX"
		if c.rights != "acquire" {
			line = `EVAL "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0" 1 x v`
		}
		if got := client.ask(line); !strings.HasPrefix(got, c.want) {
			t.Errorf("with %s: %s, not %s", c.rights, got, c.want)
		}
	}
}

// askAs starts a node whose policy lets anna and ben acquire names with a prefix, and returns a
// function that sends a command as one of them.
func askAs(t *testing.T, b backend.Backend, prefix string) func(who, line string) string {
	t.Helper()
	identity := func(name string) string {
		return "{name: " + name + ", auth-tokens: [" + access.HashAuthToken(name) + "], rules: [{prefix: '" + prefix +
			"', rights: [acquire]}]}"
	}
	_, address := serveWith(t, b,
		service.Options{Authorizer: accesstest.Open(t, "identities: ["+identity("anna")+", "+identity("ben")+"]\n")},
		options{})
	return func(who, line string) string {
		c := dial(t, address)
		c.ask("AUTH " + who)
		return c.ask(line)
	}
}

// A command belongs to the identity that its connection had when it arrived, whatever the client
// sends next.
func TestIdentityOfEarlierCommands(t *testing.T) {
	machine := mem.New()
	b := &slowReader{Backend: machine, release: make(chan struct{})}
	t.Cleanup(func() { _ = b.Close() })
	text := "identities: [{name: anna, auth-tokens: [" + access.HashAuthToken("anna") +
		"], rules: [{prefix: '', rights: [acquire]}]}]\n"
	s, address := serveWith(t, b, service.Options{Authorizer: accesstest.Open(t, text)}, options{})
	c := dial(t, address)
	c.send("AUTH anna\r\nSET x v NX\r\nMGET x y\r\nRESET\r\n")
	kit.WaitFor(t, "the command to run", func() bool { return b.reads.Load() > 0 })
	kit.WaitFor(t, "RESET", func() bool { return onlyConn(s).who.Load().Identity() == "" })
	close(b.release)
	c.wantReplies("+OK", "+OK", `*["v" null]`, "+RESET")
}

// A transaction proves ownership with the arguments and the scripts of its commands.
func TestReleaseInTransaction(t *testing.T) {
	_, address := serveWith(t, newBackend(t), service.Options{Authorizer: annaBenAndRoot(t)}, options{})
	c := dial(t, address)
	c.want("AUTH anna", "+OK")
	sum := c.ask(`SCRIPT LOAD "return redis.call('delifeq', 'k', 'secret')"`)
	for _, release := range []string{"DELIFEQ k secret", "EVALSHA " + sum + " 0"} {
		c.want("SET k secret NX", "+OK")
		c.want("MULTI", "+OK")
		c.want(release, "+QUEUED")
		c.want("EXEC", "*[:1]")
	}
}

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
