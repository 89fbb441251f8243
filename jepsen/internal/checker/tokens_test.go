package checker

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
)

// A holding is a grant, and its release soon after the response.
type holding struct {
	call, at int64
	names    string // one letter each: x and y are exclusive, X and Y shared, and s is a semaphore
	tokens   []uint64
}

func historyOfGrants(order history.TokenOrder, grants []holding) (h history.History) {
	wants := map[rune]history.LockSpec{
		'x': {Name: "x", Mode: history.Exclusive}, 'X': {Name: "x", Mode: history.Shared},
		'y': {Name: "y", Mode: history.Exclusive}, 'Y': {Name: "y", Mode: history.Shared},
		's': {Name: "s", Mode: history.Permits, Permits: 1, Limit: 1},
	}
	for i, t := range grants {
		o := history.Op{ID: 2 * i, Client: i, Session: uint64(i + 1), Status: history.OK}
		acquire, release := o, o
		acquire.Kind, acquire.Call, acquire.Return = history.Acquire, t.call, t.at
		acquire.Tokens, acquire.TokenOrder = t.tokens, order
		for _, name := range t.names {
			acquire.Wants = append(acquire.Wants, wants[name])
		}
		release.ID++
		release.Kind, release.Call, release.Return = history.Release, t.at+4, t.at+5
		h = append(h, acquire, release)
	}
	return h
}

// Each history violates one promise, and therefore all stronger ones.
func TestTokenOrders(t *testing.T) {
	orders := []history.TokenOrder{history.PerName, history.AcrossNames, history.InSequence}
	for name, c := range map[string]struct {
		violates history.TokenOrder
		grants   []holding
	}{
		"a later holder":            {history.PerName, []holding{{1, 10, "x", []uint64{2}}, {20, 30, "x", []uint64{1}}}},
		"a waiter":                  {history.PerName, []holding{{1, 10, "x", []uint64{2}}, {2, 15, "x", []uint64{1}}}},
		"a waiter for a permit":     {history.PerName, []holding{{1, 10, "s", []uint64{2}}, {2, 15, "s", []uint64{1}}}},
		"a waiting reader of two":   {history.PerName, []holding{{1, 10, "x", []uint64{2}}, {2, 15, "XY", []uint64{1, 3}}}},
		"a later reader of two":     {history.PerName, []holding{{1, 10, "X", []uint64{2}}, {20, 30, "XY", []uint64{1, 3}}}},
		"a later holder of another": {history.AcrossNames, []holding{{1, 10, "x", []uint64{2}}, {20, 30, "y", []uint64{1}}}},
		"one token for two names":   {history.AcrossNames, []holding{{1, 10, "x", []uint64{1}}, {20, 30, "y", []uint64{1}}}},
		"a token between two": {
			history.InSequence, []holding{{1, 10, "Xs", []uint64{1, 3}}, {1, 10, "Xy", []uint64{2, 4}}},
		},
		"two readers of two": {
			history.InSequence, []holding{{1, 10, "XY", []uint64{1, 4}}, {1, 10, "XY", []uint64{2, 3}}},
		},
	} {
		for i, order := range orders {
			want := verdict.Pass
			if i >= slices.Index(orders, c.violates) {
				want = verdict.Violated
			}
			got := Linearizable(historyOfGrants(order, c.grants), time.Minute)
			assert.Equal(t, want, got.Verdict, "%s, %s: %v", name, order, got.Findings)
		}
	}
}
