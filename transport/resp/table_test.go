package resp

import (
	"context"
	"io"
	"net"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/serving/contain"
)

// stepsOf returns how many entries an idle hub has visited, releasing the mutex after each.
func stepsOf(h *hub) int {
	return h.subscriptions.mu.steps + h.tracking.mu.steps + h.waiters.mu.steps + h.blockedNames.mu.steps
}

func TestWalkReleasesTheMutex(t *testing.T) {
	var mu tableMutex
	table := map[int]bool{1: true, 2: true, 3: true}
	for range walk(&mu, table) {
		break
	}
	for key := range walk(&mu, table) {
		require.True(t, mu.TryLock(), "the loop's body runs with the mutex held")
		delete(table, key)
		mu.Unlock()
	}
	require.Empty(t, table, "keys that were not visited")
}

func TestMatchingHoldsNoMutex(t *testing.T) {
	s := newSubscriptionTable(new(follower))
	require.NoError(t, s.add(nil, "client", "*a?b*", true))
	var matching sync.WaitGroup
	defer matching.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	matching.Go(func() {
		channel := strings.Repeat("a", 1<<20)
		for ctx.Err() == nil {
			s.publish(publication{channel: channel})
		}
	})
	stacks := make([]byte, 1<<24)
	kit.WaitFor(t, "a match to run while the test holds the mutex", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return strings.Contains(string(stacks[:runtime.Stack(stacks, true)]), ".matches(")
	})
}

// A fan-out has picked a connection, which unregisters before the push.
func TestNoPushAfterUnregistering(t *testing.T) {
	h := newHub(nil, nil, contain.New(nil))
	c := &conn{writing: true} // so pushes stay in unsent
	require.NoError(t, h.subscriptions.add(c, "client", "channel", false))
	a := h.subscriptions.channels["channel"]
	h.subscriptions.remove(c, "channel", false)
	h.subscriptions.pushIfSubscribed(a, c, []any{"message"})

	h.tracking.enable(c, false)
	h.tracking.begin(c, "k")
	h.tracking.record(c, "k", 1, true, false)
	h.tracking.end(c, "k")
	h.tracking.disable(c)
	h.tracking.update(c, "k", func(t *track) { t.changed = lastIndex })
	require.Empty(t, string(c.unsent))
}

// Changes are read exactly while a table has an entry. Repeated and rejected calls do not count.
func TestTablesRetainTheFollower(t *testing.T) {
	h, c := newHub(nil, newFeed().follow, contain.New(nil)), new(conn)
	defer h.follower.close()
	check := func(what string, register, unregister func()) {
		register()
		register()
		_, forget := h.waiters.wait([]string{"k", "k"}, nil)
		forget()
		require.NotNil(t, h.follower.stop, "the stream for %s", what)
		unregister()
		require.Nil(t, h.follower.stop, "the stream after %s", what)
		unregister()
		require.Zero(t, h.follower.references, "references after %s", what)
	}
	require.Error(t, h.subscriptions.add(c, "client", "*"+strings.Repeat("?a", 10)+"*", true))
	for what, pattern := range map[string]bool{"a channel": false, "a pattern": true} {
		check(what, func() { require.NoError(t, h.subscriptions.add(c, "client", "a", pattern)) },
			func() { h.subscriptions.remove(c, "a", pattern) })
	}
	check("tracking", func() { h.tracking.enable(c, false) }, func() { h.tracking.disable(c) })
	available := func(string) seenKey { return seenKey{} }
	check("a refusal", func() { h.blockedNames.add("k") }, func() { h.blockedNames.refresh("k", available) })
}

// A name is available again by the time its refusal is recorded. The command does not wait for the
// fan-out in progress, and the name is announced before it returns.
func TestRefusalDuringFanOut(t *testing.T) {
	s, address := serveBackend(t, newBackend(t), options{Follow: newFeed().follow})
	c := dial(t, address)
	s.hub.announcing.Lock()
	c.ask("SUBSCRIBE __keyspace@0__:k")
	s.hub.noteBlocked("k")
	s.hub.subscriptions.publishKeyEvents("k", "set")
	s.hub.announcing.Unlock()
	c.wantReplies(`*["message" "__keyspace@0__:k" "del"]`, `*["message" "__keyspace@0__:k" "set"]`)
}

// The hub stays usable while it works through many entries.
func TestHubLetsOthersIn(t *testing.T) {
	h := newHub(nil, nil, contain.New(nil))
	server, _ := serveBackend(t, mem.New(), options{})
	here, there := net.Pipe()
	defer there.Close()
	go func() { _, _ = io.Copy(io.Discard, there) }()
	c, other := newConn(server, here, 1), newConn(server, here, 2)
	const many = 1000
	steps := func(what string, least, most int, work func()) {
		t.Helper()
		before := stepsOf(h)
		work()
		if stepsOf(h)-before < least || stepsOf(h)-before > most {
			t.Errorf("%s: the hub could be used at %d points, not %d", what, stepsOf(h)-before, least)
		}
	}
	track := func() {
		h.tracking.enable(c, false)
		h.tracking.enable(other, false)
		for i := range many {
			name := strconv.Itoa(i)
			h.tracking.begin(c, name)
			h.tracking.record(c, name, 1, true, false)
			h.tracking.end(c, name)
		}
	}
	track()
	steps("the end of another connection's tracking", 0, 0, func() { h.tracking.disable(other) })
	steps("the end of tracking", many, many, func() { h.tracking.disable(c) })
	track()
	steps("missed changes", many, 3*many, h.missed)
	for range many {
		h.waiters.wait([]string{"k"}, nil)
	}
	steps("a change", many, many, func() { h.deliver(t.Context(), []api.Change{{Kind: api.ChangeGranted, Name: "k"}}) })
}
