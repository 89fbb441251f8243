package model

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// A series is a set of holds that must exceed the same earlier tokens. If a service has one
// sequence of tokens, all holds are in the zero series.
type series struct {
	name string
	kind seriesKind
}

type seriesKind int

const (
	exclusive seriesKind = iota
	alone                // shared or permits, from an acquire of one lock
	together             // shared or permits, from an acquire of several
)

func (r Rules) seriesOf(want history.LockSpec, several bool) series {
	switch {
	case !r.TokensPerName:
		return series{}
	case want.Mode == history.Exclusive:
		return series{want.Name, exclusive}
	case several:
		return series{want.Name, together}
	}
	return series{want.Name, alone}
}

// ordered reports whether the tokens of two series increase in the order of their grants. Without
// one sequence, two readers of x and y can draw 1 and 4, and 2 and 3, which fits neither order.
func ordered(a, b series) bool {
	return a.name == b.name && (a.kind == exclusive || b.kind == exclusive || a.kind == alone && b.kind == alone)
}

// highestTokens has the highest token of each series. It is sorted, and immutable.
type highestTokens []highestToken

type highestToken struct {
	series series
	token  uint64
}

// before returns the token that the next one of a series must exceed.
func (all highestTokens) before(next series) (token uint64) {
	for _, h := range all {
		if ordered(h.series, next) {
			token = max(token, h.token)
		}
	}
	return token
}

// with returns the highest tokens after one more was issued.
func (all highestTokens) with(of series, token uint64) highestTokens {
	at, found := slices.BinarySearchFunc(all, of, func(h highestToken, of series) int {
		return cmp.Or(cmp.Compare(h.series.name, of.name), cmp.Compare(h.series.kind, of.kind))
	})
	all = slices.Clone(all)
	if !found {
		all = slices.Insert(all, at, highestToken{series: of})
	}
	all[at].token = max(all[at].token, token)
	return all
}
