package resp

import (
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/transport/serving/contain"
)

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

// The hub stays usable while it works through many subscriptions.
func TestHubLetsOthersIn(t *testing.T) {
	h := newHub(nil, nil, contain.New(nil))
	_ = h.patterns.add(nil, "client", "a*")
	for name, work := range map[string]func(){"match": func() { h.match(&h.patterns, "abc") }, "pause": h.yield} {
		entered := make(chan struct{})
		h.mu.Lock()
		go func() {
			h.mu.Lock()
			defer h.mu.Unlock()
			close(entered)
		}()
		for began, in := time.Now(), false; !in; {
			select {
			case <-entered:
				in = true
			default:
				work()
				if time.Since(began) > time.Minute {
					t.Errorf("the hub is blocked during %s", name)
					in = true
				}
			}
		}
		h.mu.Unlock()
	}

	server, _ := serveBackend(t, mem.New(), options{})
	here, there := net.Pipe()
	defer there.Close()
	go func() { _, _ = io.Copy(io.Discard, there) }()
	c, other := newConn(server, here, 1), newConn(server, here, 2)
	const many = 1000
	steps := func(what string, least, most int, work func()) {
		t.Helper()
		before := h.steps
		work()
		if h.steps-before < least || h.steps-before > most {
			t.Errorf("%s: the hub could be used at %d points, not %d", what, h.steps-before, least)
		}
	}
	track := func() {
		h.track(c, true, false)
		h.track(other, true, false)
		for i := range many {
			name := []string{strconv.Itoa(i)}
			h.begin(c, name)
			h.end(c, name, 1, true, false)
		}
	}
	track()
	steps("the end of another connection's tracking", 0, 0, func() { h.track(other, false, false) })
	steps("the end of tracking", many, many, func() { h.track(c, false, false) })
	track()
	steps("missed changes", many, 3*many, h.missed)
	for range many {
		h.wait([]string{"k"})
	}
	steps("a change", many, many, func() { h.deliver(t.Context(), []api.Change{{Kind: api.ChangeGranted, Name: "k"}}) })
}
