package redisclients

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// A cycle is one output line of a failover program: an acquire and release, or its failure.
type cycle struct {
	span
	held, left int64 // no other client may hold the lock between these
	key        string
	answer     string // the reply to the release, "taken", or an error
}

// A span is an interval, in milliseconds on this host's clock.
type span struct{ from, to int64 }

func (s span) meets(o span) bool { return s.from <= o.to && o.from <= s.to }

const (
	released  = "1"
	gone      = "0"     // the lock no longer existed
	taken     = "taken" // another client holds it, possibly unknowingly
	lockLasts = 30_000  // milliseconds
)

func cyclesOf(printed string) (all []cycle) {
	for line := range strings.Lines(printed) {
		var c cycle
		if n, _ := fmt.Sscan(line, &c.from, &c.held, &c.left, &c.to, &c.key); n == 5 {
			_, c.answer, _ = strings.Cut(strings.TrimSpace(line), c.key+" ")
			all = append(all, c)
		}
	}
	return all
}

// wrong finds overlapping holders of a key, and locks that vanish before their holder releases
// them. A client can send a release twice if the first reply is lost, which happens only while
// there is no leader.
func wrong(cycles []cycle, leaderless []span) (found []string) {
	cycles = slices.DeleteFunc(slices.Clone(cycles), func(c cycle) bool {
		return c.answer != released && c.answer != gone || c.left-c.from >= lockLasts
	})
	slices.SortFunc(cycles, func(a, b cycle) int {
		return cmp.Or(strings.Compare(a.key, b.key), cmp.Compare(a.held, b.held))
	})
	for i, c := range cycles {
		if i > 0 && cycles[i-1].key == c.key && c.held < cycles[i-1].left {
			found = append(found, fmt.Sprintf("overlapping holders: %v and %v", cycles[i-1], c))
		}
		if c.answer == gone && !slices.ContainsFunc(leaderless, span{c.left, c.to}.meets) {
			found = append(found, fmt.Sprintf("gone before its release: %v", c))
		}
	}
	return found
}

func TestWrong(t *testing.T) {
	leaderless := []span{{1000, 2000}}
	for printed, want := range map[string]int{
		"10 11 15 16 k 1\n15 16 20 21 k 1\nnoise\n":                      0,
		"10 11 15 16 k 1\n13 14 20 21 k 1\n":                             1,
		"10 11 15 16 k 1\n13 14 20 21 j 1\n":                             0,
		"10 11 15 16 k 1\n13 14 20 21 k taken\n13 14 20 21 k EOF 1\n":    0,
		"10 11 15 16 k 0\n":                                              1,
		"990 991 995 1005 k 0\n1990 1991 1995 2005 k 0\n2 3 4 999 k 0\n": 1,
		"10 11 40000 40001 k 0\n20000 30000 30001 30002 k 1\n":           0,
	} {
		if found := wrong(cyclesOf(printed), leaderless); len(found) != want {
			t.Errorf("%q: %q, want %d", printed, found, want)
		}
	}
}
