package data

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// sourcesMax bounds the memory and time of one ZINTERSTORE. Fair semaphores use two sources.
const sourcesMax = 16

// A source is an input of ZINTERSTORE.
type source struct {
	scores map[string]float64
	weight float64
}

// zinterstore implements ZINTERSTORE destination numkeys key... [WEIGHTS weight...]
// [AGGREGATE SUM | MIN | MAX | COUNT].
func zinterstore(tx *Tx, a []string) any {
	n := integer(a[1])
	switch {
	case n < 1:
		fail(Error("ERR at least 1 input key is needed for 'zinterstore' command"))
	case n > int64(len(a)-2):
		fail(errSyntax)
	case n > sourcesMax:
		fail(Error("LOCKD ZINTERSTORE is limited to " + decimal(sourcesMax) + " input keys"))
	}
	sources := make([]source, n)
	for i := range sources {
		sources[i] = source{tx.scoresOf(a[2+i]), 1}
	}
	aggregate := parseAggregation(a[2+n:], sources)
	// Redis adds in this order, which determines how the sum is rounded.
	slices.SortStableFunc(sources, func(a, b source) int { return cmp.Compare(len(a.scores), len(b.scores)) })
	var z sorted
	for name := range sources[0].scores {
		if score, inAll := combine(sources, name, aggregate); inAll {
			z = append(z, newMember(name, score))
		}
	}
	slices.SortFunc(z, compareMembers)
	tx.put(a[0], z)
	if len(z) > 0 {
		tx.setExpiry(a[0], expiry{})
	}
	return count(len(z))
}

// scoresOf returns a sorted set's scores by member. A set's members have the score 1.
func (tx *Tx) scoresOf(name string) map[string]float64 {
	scores := make(map[string]float64)
	if s, isSet := tx.key(name).value.(set); isSet {
		for _, member := range s {
			scores[member] = 1
		}
	} else {
		z, _ := get[sorted](tx, name)
		for _, m := range z {
			scores[m.name] = m.score
		}
	}
	if tx.isForeign(name) { // the result would omit the holder, and so look like a free semaphore
		fail(errForeign)
	}
	return scores
}

// parseAggregation sets the sources' weights, and returns the name of the aggregate function.
func parseAggregation(options []string, sources []source) (aggregate string) {
	aggregate = "sum"
	for len(options) > 0 {
		switch option := strings.ToLower(options[0]); {
		case option == "weights" && len(options) > len(sources):
			for i := range sources {
				sources[i].weight = float(options[1+i])
			}
			options = options[1+len(sources):]
		case option == "aggregate" && len(options) > 1:
			aggregate, options = strings.ToLower(options[1]), options[2:]
			if !slices.Contains([]string{"sum", "min", "max", "count"}, aggregate) {
				fail(errSyntax)
			}
		default:
			fail(errSyntax)
		}
	}
	return aggregate
}

// combine returns a member's score in the intersection.
func combine(sources []source, name, aggregate string) (total float64, inAll bool) {
	for i, s := range sources {
		score, found := s.scores[name]
		if !found {
			return 0, false
		}
		if aggregate == "count" {
			score = 1
		}
		score = float64(score * s.weight) // the conversion prevents a fused multiply-add
		switch {
		case i == 0, aggregate == "min" && score < total, aggregate == "max" && score > total:
			total = score
		case aggregate == "sum", aggregate == "count":
			total += score
		}
		if math.IsNaN(total) {
			total = 0
		}
	}
	return total, true
}
