package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
)

// Clients have no way to publish on channels reserved for nodes.
func TestNodeChannels(t *testing.T) {
	f := newFeed()
	address := startServer(t, options{Follow: f.follow})
	c := dial(t, address)
	channels := []string{"+switch-master", "-sdown", "__sentinel__:hello", "__keyspace@0__:k", "__keyevent@0__:del",
		"__redis__:invalidate"}
	for _, channel := range channels {
		for _, lines := range [][]string{
			{"PUBLISH " + channel + " text"},
			{"EVAL \"return redis.call('publish', ARGV[1], 'text')\" 0 " + channel},
			{"MULTI", "PUBLISH " + channel + " text", "EXEC"},
		} {
			got := ""
			for _, line := range lines {
				got = c.ask(line)
			}
			if !strings.Contains(got, "only nodes can publish on channel") {
				t.Errorf("%s: got %s; want a text with %q", lines, got, "only nodes can publish on channel")
			}
		}
	}

	// Another node has let such a message through.
	for _, channel := range channels {
		c.ask("SUBSCRIBE " + channel)
	}
	c.ask("PSUBSCRIBE *")
	c.ask("PSUBSCRIBE __key*")
	for _, channel := range append(channels, "last") {
		f.send(api.Change{Kind: api.ChangeMessage, Name: channel, Message: "text"})
	}
	c.wantReplies(`*["pmessage" "*" "last" "text"]`)
}

// Keyspace events report what happened to a key, whichever protocol changed it.
func TestKeyspaceEvents(t *testing.T) {
	f := newFeed()
	address := startServer(t, options{Follow: f.follow})
	byKey, byEvent, byPattern := dial(t, address), dial(t, address), dial(t, address)
	byKey.want("CONFIG SET notify-keyspace-events KEA", "+OK")
	byKey.ask("SUBSCRIBE __keyspace@0__:k")
	byEvent.ask("SUBSCRIBE __keyevent@0__:expired")
	byPattern.ask("PSUBSCRIBE __keyspace*:k")
	key := api.Change{Index: 1, Name: "k", ByValue: true, Kind: api.ChangeGranted, Owner: "v"}
	with := func(c api.Change, change func(*api.Change)) api.Change { change(&c); return c }
	ended := func(why api.Status) api.Change {
		return with(key, func(c *api.Change) { c.Kind, c.Reason = api.ChangeEnded, why })
	}
	for _, step := range []struct {
		what    string
		changes []api.Change
		want    []string
	}{
		{"SET", []api.Change{key}, []string{"set"}},
		{"SET again, with an end", []api.Change{
			with(ended(api.StatusOK), func(c *api.Change) { c.Rewritten = true }),
			with(key, func(c *api.Change) { c.Until = 1 }),
		}, []string{"set", "expire"}},
		{"PEXPIRE", []api.Change{with(key, func(c *api.Change) { c.Kind, c.Until = api.ChangeExtended, 2 })},
			[]string{"expire"}},
		{"PERSIST", []api.Change{with(key, func(c *api.Change) { c.Kind = api.ChangeExtended })}, []string{"persist"}},
		{"DEL", []api.Change{ended(api.StatusOK)}, []string{"del"}},
		{"the end of its time", []api.Change{ended(api.StatusMaxHold)}, []string{"expired"}},
		{"HSET", []api.Change{with(key, func(c *api.Change) { c.Owner = `hash "a" "1"` })}, []string{"hset"}},
		{"an acquire by a client of lockd", []api.Change{{Index: 2, Name: "k", Kind: api.ChangeGranted, Session: 1}},
			[]string{"set"}},
		{"its release", []api.Change{{
			Index: 3, Name: "k", Kind: api.ChangeEnded, Session: 1, Reason: api.StatusOK,
		}}, []string{"del"}},
		{"the end of its session", []api.Change{{
			Index: 3, Name: "k", Kind: api.ChangeEnded, Session: 1, Reason: api.StatusSessionGone,
		}}, []string{"expired"}},
		{"missed changes", nil, []string{"del"}},
	} {
		f.send(step.changes...)
		for _, want := range step.want {
			if got := byKey.readReply(); got != `*["message" "__keyspace@0__:k" "`+want+`"]` {
				t.Errorf("%s: %s, not %s", step.what, got, want)
			}
			if got := byPattern.readReply(); got != `*["pmessage" "__keyspace*:k" "__keyspace@0__:k" "`+want+`"]` {
				t.Errorf("%s: %s, not %s", step.what, got, want)
			}
			if want != "expired" {
				continue
			}
			byEvent.wantReplies(`*["message" "__keyevent@0__:expired" "k"]`)
		}
	}
}

// A write has its events even if it leaves the key as it was.
func TestEventsWithoutNewState(t *testing.T) {
	for _, test := range []struct{ before, write, want string }{
		{"SET k v PX 5000", "SET k v PX 6000", "set expire"},
		{"SET k v PX 5000", "PEXPIRE k 6000", "expire"},
		{"SET k v", "SET k w", "set"},
		{"DEL k", "MULTI; SET k v; DEL k; EXEC", "set del"},
	} {
		withTwoNodes(t, func(n *twoNodes) {
			writer := listen(n.there(), test.before)
			c := listen(n.here(), "SUBSCRIBE __keyspace@0__:k end")
			c.readReply()
			listen(writer, test.write+"; PUBLISH end x")
			for event := range strings.FieldsSeq(test.want) {
				c.wantReplies(`*["message" "__keyspace@0__:k" "` + event + `"]`)
			}
			c.wantReplies(`*["message" "end" "x"]`)
		})
	}
}

// One client's release and the next client's acquire can share a log entry.
func TestDeletionInSharedEntry(t *testing.T) {
	withTwoNodes(t, func(n *twoNodes) {
		listen(n.there(), "SET k first")
		c := listen(n.here(), "SUBSCRIBE __keyspace@0__:k")
		v, err := n.state.Inspect(n.t.Context(), backend.Query{Name: "k"})
		require.NoError(n.t, err)
		s, _, stop := serveInBubble(n.t, n.state, options{})
		defer stop()
		_, err = s.write(n.t.Context(), "", []api.Write{
			{Name: "k", Kind: api.WriteDelete, Token: v.Locks[0].Holders[0].Token},
			{Name: "k", Kind: api.WritePut, Value: "second", Chained: true},
		}, 0, false)
		require.NoError(n.t, err)
		c.wantReplies(`*["message" "__keyspace@0__:k" "del"]`, `*["message" "__keyspace@0__:k" "set"]`)
	})
}

func TestUnsentEventsAreRefused(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		for line, refused := range map[string]bool{
			"SUBSCRIBE __keyevent@0__:lpush":   true,
			"PSUBSCRIBE __keyevent@*__:srem":   true,
			"SUBSCRIBE __keyevent@0__:rpush":   false,
			"SUBSCRIBE __keyevent@0__:evicted": false,
			"SUBSCRIBE __keyspace@0__:lpush":   false,
		} {
			assert.Equal(t, refused, strings.HasPrefix(connect().ask(line), "-LOCKD"), line)
		}
	})
}

// A change is compared with the patterns that can match its key, and with few others.
func TestKeyspacePatterns(t *testing.T) {
	f := newFeed()
	s, address := serveBackend(t, mem.New(), options{Follow: f.follow})
	c := dial(t, address)
	for _, pattern := range []string{"__keyspace@*__:job:1", "__keyspace*:1", "__keyspace@0__:job:*", "__keyspace@2__:*",
		"__key*", "__keyevent@?__:set", "*", "__keyspace@0__:job:[12]"} {
		c.ask("PSUBSCRIBE " + pattern)
	}
	f.send(api.Change{Name: "job:1", Kind: api.ChangeGranted},
		api.Change{Name: "redis/2/job:2", Kind: api.ChangeEnded, Reason: api.StatusOK})
	got := make(map[string]int)
	for range 9 {
		got[c.readReply()]++
	}
	for _, want := range []string{
		`"__keyspace@*__:job:1" "__keyspace@0__:job:1" "set"`,
		`"__keyspace*:1" "__keyspace@0__:job:1" "set"`, `"__keyspace@0__:job:*" "__keyspace@0__:job:1" "set"`,
		`"__keyspace@0__:job:[12]" "__keyspace@0__:job:1" "set"`, `"__key*" "__keyspace@0__:job:1" "set"`,
		`"__key*" "__keyevent@0__:set" "job:1"`, `"__keyevent@?__:set" "__keyevent@0__:set" "job:1"`,
		`"__keyspace@2__:*" "__keyspace@2__:job:2" "del"`, `"__key*" "__keyspace@2__:job:2" "del"`,
	} {
		if got[`*["pmessage" `+want+`]`] != 1 {
			t.Errorf("no %s in %v", want, got)
		}
	}
	other := dial(t, address)
	for i := range 2 * similarPatternsMax {
		if got := other.ask(fmt.Sprintf("PSUBSCRIBE __keyspace@0__:%d*", i)); i >= similarPatternsMax && got[0] != '-' {
			t.Fatalf("pattern %d: %s", i, got)
		}
		if got := other.ask(fmt.Sprintf("PSUBSCRIBE __keyspace*:%d", i)); got[0] == '-' {
			t.Fatalf("the pattern of key %d: %s", i, got)
		}
	}
	_ = other.Close()
	kit.WaitFor(t, "the patterns to be forgotten", func() bool {
		s.hub.subscriptions.mu.Lock()
		defer s.hub.subscriptions.mu.Unlock()
		return len(s.hub.subscriptions.keyspace.bySuffix) == 4
	})
}

// One client can neither exhaust a node's patterns, whatever their suffix, nor make a change be
// compared with more than similarPatternsMax of them.
func TestGreedyPatterns(t *testing.T) {
	for _, end := range []string{"*", "*:set", "*:a:b"} {
		k := newTopics()
		for client := range similarPatternsMax {
			got := 0
			for i := range 2 * similarPatternsMax {
				text := fmt.Sprint("__key", client, "/", i, end)
				if k.add(nil, fmt.Sprint("client ", client), text) == nil {
					got++
				}
			}
			if client < 4 && got == 0 {
				t.Errorf("client %d gets no pattern that ends with %s", client, end)
			}
		}
		if n := len(k.bySuffix[suffixOf(end)]); n > similarPatternsMax {
			t.Errorf("%d patterns end with %s", n, end)
		}
	}
}

// Patterns for ordinary channels, which every release is compared with, have the same limit.
func TestPlainPatterns(t *testing.T) {
	s, address := serveBackend(t, mem.New(), options{})
	c := dial(t, address)
	for i := range 2 * similarPatternsMax {
		if got := c.ask(fmt.Sprintf("PSUBSCRIBE %d*", i)); i >= similarPatternsMax && got[0] != '-' {
			t.Fatalf("pattern %d: %s", i, got)
		}
	}
	_ = c.Close()
	kit.WaitFor(t, "the patterns to be forgotten", func() bool {
		s.hub.subscriptions.mu.Lock()
		defer s.hub.subscriptions.mu.Unlock()
		return len(s.hub.subscriptions.patterns.bySuffix)+len(s.hub.subscriptions.patterns.all) == 0
	})
}

// TestPatternsWithManyColons: a change is compared with few patterns even if its key has many
// colons.
func TestPatternsWithManyColons(t *testing.T) {
	k := newTopics()
	for n := range 30 {
		for i := range similarPatternsMax {
			_ = k.add(nil, fmt.Sprint("client ", i), "__key"+strings.Repeat("?", i)+"*"+strings.Repeat(":", n))
		}
	}
	matching := len(k.candidates("__keyspace@0__" + strings.Repeat(":", 100)))
	if matching == 0 || matching > 5*similarPatternsMax {
		t.Errorf("a message is compared with %d patterns", matching)
	}

	f := newFeed()
	c := dial(t, startServer(t, options{Follow: f.follow}))
	c.ask("PSUBSCRIBE __keyspace*:a:b:c:d:e:f")
	f.send(api.Change{Name: "x:b:c:d:e:f", Kind: api.ChangeGranted},
		api.Change{Name: "a:b:c:d:e:f", Kind: api.ChangeGranted})
	f.send() // changes were missed
	for _, want := range []string{"set", "del"} {
		if got := c.readReply(); got != `*["pmessage" "__keyspace*:a:b:c:d:e:f" "__keyspace@0__:a:b:c:d:e:f" "`+want+`"]` {
			t.Errorf("%s, not %s", got, want)
		}
	}
}
