package data

import (
	"slices"
	"strings"
)

// zrange implements ZRANGE key from to [BYSCORE] [REV] [LIMIT offset count] [WITHSCORES].
func zrange(tx *Tx, a []string) any { return selection(tx, a, false, false) }

func zrevrange(tx *Tx, a []string) any { return selection(tx, a, false, true) }

func zrangebyscore(reverse bool) func(*Tx, []string) any {
	return func(tx *Tx, a []string) any { return selection(tx, a, true, reverse) }
}

// selection lists the members in a range of ranks or scores. With reverse, the score bounds are
// swapped too.
func selection(tx *Tx, a []string, byScore, reverse bool) any {
	offset := int64(0)
	most := int64(-1)
	withScores := false
	isZrange := !byScore && !reverse // any other command's name settles both
	for i := 3; i < len(a); i++ {
		switch option := strings.ToLower(a[i]); {
		case option == "withscores":
			withScores = true
		case option == "limit" && i+2 < len(a):
			offset, most = integer(a[i+1]), integer(a[i+2])
			i += 2
		case option == "rev" && isZrange && !reverse:
			reverse = true
		case option == "byscore" && isZrange && !byScore:
			byScore = true
		case option == "bylex" && isZrange && !byScore:
			fail(Error("LOCKD ZRANGE does not support BYLEX: select by rank or BYSCORE"))
		default:
			fail(errSyntax)
		}
	}
	if !byScore && most != -1 {
		fail(errSyntax)
	}
	var in func(float64) bool
	var p indexRange
	switch {
	case byScore && reverse:
		in = scores(a[2], a[1])
	case byScore:
		in = scores(a[1], a[2])
	default:
		p = parseRange(a[1], a[2])
	}
	z, _ := get[sorted](tx, a[0])
	z = slices.Clone(z)
	if byScore {
		z = slices.DeleteFunc(z, func(m member) bool { return !in(m.score) })
	}
	if reverse {
		slices.Reverse(z)
	}
	if !byScore {
		from, to := p.of(len(z))
		return memberArray(z[from:to], withScores)
	}
	if offset < 0 || offset >= int64(len(z)) {
		return memberArray(nil, withScores)
	}
	z = z[offset:]
	if most >= 0 {
		z = z[:min(most, int64(len(z)))]
	}
	return memberArray(z, withScores)
}
