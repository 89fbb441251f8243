package resp

import (
	"fmt"
	"strings"
	"testing"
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
