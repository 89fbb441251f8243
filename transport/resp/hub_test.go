package resp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/contain"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// A feed delivers the changes that a test sends.
type feed struct{ changes chan []api.Change }

func newFeed() *feed { return &feed{changes: make(chan []api.Change, 300)} }

func (f *feed) follow() (changeStream, error) { return f, nil }
func (f *feed) send(all ...api.Change)        { f.changes <- all }
func (f *feed) Close()                        {}

// Next turns an empty batch into an error, which simulates missed changes.
func (f *feed) Next(ctx context.Context, dst []api.Change) ([]api.Change, error) {
	select {
	case all := <-f.changes:
		if len(all) == 0 {
			return dst, errors.New("too late")
		}
		return append(dst, all...), nil
	case <-ctx.Done():
		return dst, ctx.Err()
	}
}

// Each library has its own channel for released locks.
func TestReleaseChannels(t *testing.T) {
	f := newFeed()
	c := dial(t, startServer(t, options{Follow: f.follow}))
	for _, channel := range []string{"redisson_lock__channel:{a}", "redisson_lock__channel:{said by its client}",
		"redisson_rwlock:{rw}", "jobs-release", mutexReleases} {
		c.ask("SUBSCRIBE '" + channel + "'")
	}
	f.send(api.Change{Kind: api.ChangeGranted, Name: "a"}, api.Change{Kind: api.ChangeEnded, Name: "a"})
	f.send(api.Change{Kind: api.ChangeEnded, Name: "said by its client", Reason: api.StatusOK, ByValue: true})
	f.send(api.Change{Kind: api.ChangeEnded, Name: "rw", Reason: api.StatusOK}) // by an HTTP client without a session
	f.send(api.Change{Kind: api.ChangeEnded, Name: "jobs:1"})
	f.send(api.Change{Kind: api.ChangeEnded, Name: "jobs:2", Reason: api.StatusOK, ByValue: true, Owner: `{"ID":"1"}`})
	f.send(api.Change{Kind: api.ChangeEnded, Name: "@simple-redis-mutex:lock-" + "x", Owner: "me"})
	f.send(api.Change{Kind: api.ChangeEnded, Name: "@simple-redis-mutex:lock-y", Session: 1, Owner: "~1"})
	for _, want := range []string{
		`*["message" "redisson_lock__channel:{a}" "0"]`,
		`*["message" "redisson_rwlock:{rw}" "1"]`, // wakes all readers of a client
		`*["message" "jobs-release" "jobs:1"]`,
		`*["message" "jobs-release" "jobs:2"]`, // by Terraform
		`*["message" "` + mutexReleases + `" "{\"key\":\"@simple-redis-mutex:lock-x\",\"value\":\"me\"}"]`,
		`*["message" "` + mutexReleases + `" "{\"key\":\"@simple-redis-mutex:lock-y\",\"value\":\"\"}"]`,
	} {
		c.wantReplies(want)
	}
}

// A tracking connection is notified once of other clients' changes, not of its own, and of every
// key if changes were missed.
func TestTracking(t *testing.T) {
	f := newFeed()
	c := dial(t, startServer(t, options{Follow: f.follow}))
	c.ask("HELLO 3")
	c.ask("CLIENT TRACKING ON OPTOUT")
	c.ask("SET a v NX")
	c.ask("GET b")
	f.send(api.Change{Kind: api.ChangeGranted, Name: "a", Index: 1})
	f.send(api.Change{Kind: api.ChangeEnded, Name: "b", Index: 100},
		api.Change{Kind: api.ChangeEnded, Name: "b", Index: 101})
	c.wantReplies(`>["invalidate" *["b"]]`)
	f.send()
	c.wantReplies(`>["invalidate" *["a"]]`)
	c.want("PING", "+PONG")
}

func onlyConn(s *server) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		return c
	}
	return nil
}

// Without NOLOOP, a connection is notified of its own changes to keys that it has read.
func TestTrackingOwnChanges(t *testing.T) {
	for flags, want := range map[string]string{"": "k", " NOLOOP": "other"} {
		f, b := newFeed(), mem.New()
		defer b.Close()
		s, address := serveBackend(t, b, options{Follow: f.follow})
		c := dial(t, address)
		for _, line := range []string{"HELLO 3", "CLIENT TRACKING ON" + flags, "GET other", "SET k v", "GET k", "DEL k"} {
			c.ask(line)
		}
		now, err := b.Inspect(t.Context(), backend.Query{Name: "k"}) // one entry after DEL
		require.NoError(t, err)
		by := onlyConn(s)
		kit.WaitFor(t, "DEL to end, which is after its answer", func() bool {
			s.hub.tracking.mu.Lock()
			defer s.hub.tracking.mu.Unlock()
			return s.hub.tracking.tracked["k"][by].running == 0
		})
		f.send(api.Change{Kind: api.ChangeEnded, Name: "k", Index: now.Index - 1},
			api.Change{Kind: api.ChangeEnded, Name: "other", Index: lastIndex - 1})
		if got := c.readReply(); got != fmt.Sprintf(`>["invalidate" *[%q]]`, want) {
			t.Errorf("%q: got %s; want an invalidation of %q", flags, got, want)
		}
	}
}

// Subscriptions per connection and tracked locks per node are limited.
func TestNotificationLimits(t *testing.T) {
	c := dial(t, startServer(t, options{Follow: newFeed().follow}))
	for i := range channelsMax {
		c.ask(fmt.Sprintf("SUBSCRIBE %d-release", i))
	}
	if got := c.ask("SUBSCRIBE more-release"); got[0] != '-' {
		t.Errorf("one channel more: %s", got)
	}
	server, _ := serveBackend(t, mem.New(), options{})
	h := newHub(nil, nil, contain.New(nil))
	here, there := net.Pipe()
	defer there.Close()
	go func() { _, _ = io.Copy(io.Discard, there) }()
	tracking := newConn(server, here, 1)
	h.tracking.enable(tracking, false)
	for i := range tracksMax + 100 {
		name := strconv.Itoa(i)
		h.tracking.begin(tracking, name)
		h.tracking.record(tracking, name, 1, true, false)
		h.tracking.end(tracking, name)
	}
	if n := len(h.tracking.tracked); n > tracksMax {
		t.Errorf("%d locks are tracked", n)
	}
}

// A delayed command does not track keys if its connection has turned tracking off meanwhile.
func TestTrackingEnds(t *testing.T) {
	b := newStalling()
	defer b.Close()
	s, address := serveBackend(t, b, options{Follow: newFeed().follow})
	c := dial(t, address)
	c.ask("HELLO 3")
	c.send("CLIENT TRACKING ON\r\nSET a 1\r\nSET a 2\r\nCLIENT TRACKING ON NOLOOP\r\n" +
		"CLIENT TRACKING OFF\r\n")
	kit.WaitFor(t, "the tracking to end", func() bool {
		s.hub.tracking.mu.Lock()
		defer s.hub.tracking.mu.Unlock()
		return len(b.arrived) > 0 && len(s.hub.tracking.trackers) == 0
	})
	close(b.release)
	for range 5 {
		c.readReply()
	}
	s.hub.tracking.mu.Lock()
	defer s.hub.tracking.mu.Unlock()
	if len(s.hub.tracking.tracked) > 0 {
		t.Errorf("%d keys are tracked", len(s.hub.tracking.tracked))
	}
}

func TestMissedChangesWakeWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFeed()
		_, connect, stop := serveInBubble(t, newBackend(t), options{Follow: f.follow})
		defer stop()
		popping := listen(connect(), "BLPOP q 60")
		subscribed := listen(connect(), "SUBSCRIBE redisson_lock__channel:{k}")
		_ = subscribed.SetDeadline(time.Now().Add(time.Hour))
		connect().want("RPUSH q item", ":1")
		f.send()
		popping.wantReplies(`*["q" "item"]`)
		subscribed.wantReplies(`*["message" "redisson_lock__channel:{k}" "0"]`)
	})
}

func TestMessagesNeedTheRightToRead(t *testing.T) {
	f := newFeed()
	authorizer := accesstest.Open(t, "identities: []\nanyone: [{prefix: 'a:seen', rights: [read]}]\n")
	_, address := serveWith(t, newBackend(t), service.Options{Authorizer: authorizer}, options{Follow: f.follow})
	subscribers := make(map[string]*testClient)
	for _, line := range []string{
		"SUBSCRIBE a-release", "PSUBSCRIBE redisson*", "SUBSCRIBE __keyevent@0__:expired", "PSUBSCRIBE __keyspace*",
	} {
		subscribers[line] = dial(t, address)
		subscribers[line].ask(line)
	}
	for _, name := range []string{"a:hidden", "a:seen"} {
		f.send(api.Change{Kind: api.ChangeEnded, Name: name, Reason: api.StatusMaxHold})
	}
	for line, c := range subscribers {
		if got := c.readReply(); !strings.Contains(got, "a:seen") {
			t.Errorf("%s: got %s; want a text with %q", line, got, "a:seen")
		}
	}
}

// A script's read counts like GET: the connection is then notified of its own change.
func TestTrackingOfScripts(t *testing.T) {
	withTwoNodes(t, func(n *twoNodes) {
		c := listen(n.here(), `HELLO 3; CLIENT TRACKING ON; EVAL "return redis.call('get', KEYS[1])" 1 k`)
		c.want("SET k v", "+OK")
		c.wantReplies(`>["invalidate" *["k"]]`)
	})
}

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
