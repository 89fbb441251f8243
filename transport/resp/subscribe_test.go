package resp

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
)

// A pattern subscriber's messages include the channel.
func TestPatterns(t *testing.T) {
	f := newFeed()
	c := dial(t, startServer(t, options{Follow: f.follow}))
	for _, talk := range [][2]string{
		{"PSUBSCRIBE redisson_lock__*", `*["psubscribe" "redisson_lock__*" :1]`},
		{"PUNSUBSCRIBE other", `*["punsubscribe" "other" :1]`},
		{"UNSUBSCRIBE", `*["unsubscribe" null :1]`},
		{"PING", `*["pong" ""]`},
	} {
		if got := c.ask(talk[0]); got != talk[1] {
			t.Errorf("%s: %s, not %s", talk[0], got, talk[1])
		}
	}
	f.send(api.Change{Kind: api.ChangeEnded, Name: "a"})
	c.wantReplies(`*["pmessage" "redisson_lock__*" "redisson_lock__channel:{a}" "0"]`)
	if got, want := c.ask("PUNSUBSCRIBE"), `*["punsubscribe" "redisson_lock__*" :0]`; got != want {
		t.Errorf("%s, not %s", got, want)
	}
}

// A client gets no message before the reply to its SUBSCRIBE, even if that waits for an earlier
// command.
func TestMessageBeforeSubscribed(t *testing.T) {
	b := newBackend(t)
	f := newFeed()
	s, address := serveBackend(t, b, options{Follow: f.follow})
	c, witness := dial(t, address), dial(t, address)
	witness.ask("SUBSCRIBE last")
	c.send("BLPOP q 0\r\nSUBSCRIBE c\r\n")
	kit.WaitFor(t, "the subscription", func() bool {
		s.hub.subscriptions.mu.Lock()
		defer s.hub.subscriptions.mu.Unlock()
		return s.hub.subscriptions.channels["c"] != nil
	})
	f.send(api.Change{Kind: api.ChangeMessage, Name: "c", Message: "early"},
		api.Change{Kind: api.ChangeMessage, Name: "last"})
	witness.readReply()
	dial(t, address).ask("RPUSH q job")
	f.send(api.Change{Kind: api.ChangeGranted, Name: "q"})
	c.wantReplies(`*["q" "job"]`, `*["subscribe" "c" :1]`, `*["message" "c" "early"]`)
}

func TestMatches(t *testing.T) {
	long := strings.Repeat("a", channelSizeMax/2)
	for pattern, texts := range map[string]struct{ yes, no []string }{
		"":               {yes: []string{""}, no: []string{"a"}},
		"*":              {yes: []string{"", "a", "a/b"}},
		"a*b*c":          {yes: []string{"abc", "a-b-b-c", "abcbc"}, no: []string{"ab", "abcd"}},
		"?b":             {yes: []string{"ab"}, no: []string{"b", "aab"}},
		"[-+]sdown":      {yes: []string{"+sdown", "-sdown"}, no: []string{"sdown", "*sdown"}},
		"[^a-c]x":        {yes: []string{"dx"}, no: []string{"bx", "x"}},
		`[c-a\]]`:        {yes: []string{"b", "]"}, no: []string{"-", `\`}},
		`\*\`:            {yes: []string{`*\`}, no: []string{`a\`, `\*\`}},
		"[ab":            {yes: []string{"a", "b"}, no: []string{"[", "ab"}},
		"*b" + long:      {yes: []string{long + "b" + long}},
		"*" + long + "b": {yes: []string{long + long + "b"}}, // each a could start the match
		"a*a?c*[bd]*e":   {yes: []string{"a-aac-acc-d-e", "aabcbe"}, no: []string{"aacde", "a-abcd", "a-acd-e"}},
		"**a**":          {yes: []string{"a", "bab"}, no: []string{"", "b"}},
		"ab*ba":          {yes: []string{"abba"}, no: []string{"aba"}},
		"switch-master":  {no: []string{switchMaster}},
	} {
		for _, text := range texts.yes {
			if !parsePattern(pattern).matches(text) {
				t.Errorf("%q does not match %q", pattern, text)
			}
		}
		for _, text := range texts.no {
			if parsePattern(pattern).matches(text) {
				t.Errorf("%q matches %q", pattern, text)
			}
		}
	}
}

//fault:publish-counts-nobody
func TestPublishCount(t *testing.T) {
	for nodes, nobody := range map[int]string{1: ":0", 2: ":1"} {
		open := func() backend.Backend {
			return &clustered{Backend: mem.New(), status: admin.Status{
				Node: "a", Leader: "a", Nodes: []admin.NodeStatus{{ID: "a", Voter: true}, {ID: "b"}}[:nodes],
			}}
		}
		inBubbleOver(t, open, options{}, func(t *testing.T, connect func() *testClient) {
			c := connect()
			c.want("publish alive:a x", nobody)
			connect().askAll("subscribe alive:a; psubscribe alive:*; subscribe alive:b")
			c.want("publish alive:a x", ":2")
			c.want(`eval "return redis.call('publish', 'alive:a', 'x')" 0`, ":1")
		})
	}
}

// A script must not hand a lock to a waiter because of a count that lockd has made up.
func TestScriptCannotUsePublishCount(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		for script, refused := range map[string]bool{
			"if redis.call('publish', 'c', 'm') > 0 then return 1 end":          true,
			"local n = redis.pcall('PUBLISH', 'c', 'm') return n":               true,
			"redis.call('set', 'acks', redis.call('publish', 'c', 'm'))":        true,
			"local function f() return redis.call('publish', 'c', 'm') end f()": true,
			"local call = redis.call local n = call('publish', 'c', 'm')":       true,
			"local call = redis.call call('publish', 'c', 'm')":                 false,
			"redis.call('publish', 'c', 'm') return 1":                          false,
			"local function f() redis.call('publish', 'c', 'm') end f()":        false,
			"if true then return redis.call('publish', 'c', 'm') end":           false,
			"local n = string.find('publish', 'u', 1) return n":                 false,
		} {
			got := c.ask(`eval "` + script + `" 0`)
			assert.Equal(t, refused, strings.Contains(got, "the result of PUBLISH"), "%s: %s", script, got)
		}
	})
}

// Like Redis, a node closes a subscriber's connection if it has dropped messages.
func TestMissedMessagesCloseSubscribers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFeed()
		_, connect, stop := serveInBubble(t, newBackend(t), options{Follow: f.follow})
		defer stop()
		var closed []*testClient
		for _, line := range []string{"SUBSCRIBE wake", "PSUBSCRIBE wake:*", "PSUBSCRIBE __keyevent*"} {
			closed = append(closed, listen(connect(), line))
		}
		redisson := listen(connect(), "SUBSCRIBE redisson_lock__channel:{k}")
		f.send()
		synctest.Wait()
		for _, c := range closed {
			assert.Equal(t, "closed", c.ask("PING"))
		}
		redisson.wantReplies(`*["message" "redisson_lock__channel:{k}" "0"]`)
		redisson.want("PING", `*["pong" ""]`)
	})
}

// Patterns with parts that might be compared at every position in a channel name cost more.
func TestExpensivePatterns(t *testing.T) {
	added := func(format string) (n int) {
		s := newTopics()
		for i := range similarPatternsMax {
			if s.add(nil, "client", fmt.Sprintf(format, i)) == nil {
				n++
			}
		}
		return n
	}
	plain := added("%d*")
	if added("__keyspace@*__:job-[%d-9]*") == 0 {
		t.Error("a pattern for the keys of all databases is rejected")
	}
	for format, most := range map[string]int{
		"%d[ab]*": plain, "%d*a*": plain, "%d*a?b*": plain / 8,
		"%d*" + strings.Repeat("?a", 10) + "*": 0, "%d*[" + strings.Repeat("a", 50) + "]*": 0,
	} {
		if n := added(format); n > most || most == plain && n < plain {
			t.Errorf("%d patterns like %s, and %d like 0*", n, format, plain)
		}
	}
}

// A pattern is charged only to its current subscribers' identities.
func TestSharedPatterns(t *testing.T) {
	s, first, second := newTopics(), new(conn), new(conn)
	add := func(n int) bool { return s.add(first, "first", fmt.Sprint(n, "*")) == nil }
	n := 0
	for add(n) {
		if s.add(second, "second", fmt.Sprint(n, "*")) != nil {
			t.Fatal("a client cannot subscribe to a pattern that is there already")
		}
		n++
	}
	for i := range n {
		s.remove(first, fmt.Sprint(i, "*"))
	}
	if !add(n) {
		t.Error("patterns count for a client that has left them")
	}
	if s.add(second, "second", "another*") == nil {
		t.Error("patterns do not count for a client that has joined them")
	}
}
