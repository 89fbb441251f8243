package data

import (
	"math"
	"slices"
	"strings"
)

func zadd(tx *Tx, a []string) any {
	var nx, xx, gt, lt, changes, incr bool
	flags := map[string]*bool{"nx": &nx, "xx": &xx, "gt": &gt, "lt": &lt, "ch": &changes, "incr": &incr}
	rest := a[1:]
	for len(rest) > 0 {
		flag := flags[strings.ToLower(rest[0])]
		if flag == nil {
			break
		}
		*flag, rest = true, rest[1:]
	}
	switch {
	case len(rest) == 0 || len(rest)%2 != 0:
		fail(errSyntax)
	case nx && xx:
		fail(Error("ERR XX and NX options at the same time are not compatible"))
	case nx && (gt || lt) || gt && lt:
		fail(Error("ERR GT, LT, and/or NX options at the same time are not compatible"))
	case incr && len(rest) > 2:
		fail(Error("ERR INCR option supports a single increment-element pair"))
	}
	scores := make([]float64, 0, len(rest)/2)
	for i := 0; i < len(rest); i += 2 {
		scores = append(scores, float(rest[i]))
	}
	z, _ := get[sorted](tx, a[0])
	added, changed := 0, 0
	var last any // the reply for INCR
	for i, to := range scores {
		name := rest[2*i+1]
		at := z.find(name)
		if at >= 0 && incr {
			to += z[at].score
		}
		if at < 0 && xx || at >= 0 && (nx || gt && to <= z[at].score || lt && to >= z[at].score) {
			continue
		}
		if math.IsNaN(to) {
			fail(Error("ERR resulting score is not a number (NaN)"))
		}
		last = Double(to)
		switch {
		case at < 0:
			added++
		case z[at].score == to:
			continue
		}
		changed++
		z.put(name, to)
	}
	if changed > 0 {
		tx.put(a[0], z)
	}
	switch {
	case incr:
		return last
	case changes:
		return count(changed)
	}
	return count(added)
}

func zincrby(tx *Tx, a []string) any { return zadd(tx, []string{a[0], "incr", a[1], a[2]}) }

// cut removes the members for which out returns true.
func cut(tx *Tx, name string, out func(i int, m member) bool) any {
	z, _ := get[sorted](tx, name)
	var left sorted
	for i, m := range z {
		if !out(i, m) {
			left = append(left, m)
		}
	}
	if len(left) < len(z) {
		tx.put(name, left)
	}
	return count(len(z) - len(left))
}

func zrem(tx *Tx, a []string) any {
	return cut(tx, a[0], func(_ int, m member) bool { return slices.Contains(a[1:], m.name) })
}

func zremrangebyscore(tx *Tx, a []string) any {
	in := scores(a[1], a[2])
	return cut(tx, a[0], func(_ int, m member) bool { return in(m.score) })
}

func zremrangebyrank(tx *Tx, a []string) any {
	p := parseRange(a[1], a[2])
	z, _ := get[sorted](tx, a[0])
	from, to := p.of(len(z))
	return cut(tx, a[0], func(i int, _ member) bool { return i >= from && i < to })
}

func zscore(tx *Tx, a []string) any {
	z, _ := get[sorted](tx, a[0])
	if i := z.find(a[1]); i >= 0 {
		return Double(z[i].score)
	}
	return nil
}

func zcard(tx *Tx, a []string) any {
	z, _ := get[sorted](tx, a[0])
	return tx.cardinality(a[0], len(z))
}

// scores returns a predicate for the score range.
func scores(least, most string) func(float64) bool {
	from, after := scoreBound(least)
	to, before := scoreBound(most)
	return func(f float64) bool {
		return (f > from || f == from && !after) && (f < to || f == to && !before)
	}
}

func zcount(tx *Tx, a []string) any {
	in, n := scores(a[1], a[2]), 0
	z, _ := get[sorted](tx, a[0])
	for _, m := range z {
		if in(m.score) {
			n++
		}
	}
	return tx.cardinality(a[0], n)
}

// zrank implements ZRANK and ZREVRANK. WITHSCORE is from Redis 7.2.
func zrank(reverse bool) func(*Tx, []string) any {
	return func(tx *Tx, a []string) any {
		withScore := len(a) > 2
		if len(a) > 3 || withScore && !strings.EqualFold(a[2], "withscore") {
			fail(errSyntax)
		}
		z, _ := get[sorted](tx, a[0])
		i := z.find(a[1])
		rank := i
		if reverse {
			rank = len(z) - 1 - i
		}
		switch {
		case i < 0 && withScore:
			return NullArray{}
		case i < 0:
			return nil
		case withScore:
			return []any{count(rank), Double(z[i].score)}
		}
		return count(rank)
	}
}

func zpop(greatest bool) func(*Tx, []string) any {
	return func(tx *Tx, a []string) any {
		n := int64(1)
		if len(a) > 2 {
			fail(errSyntax)
		}
		if len(a) == 2 {
			n = integer(a[1])
			if n < 0 {
				fail(errNegative)
			}
		}
		z, _ := get[sorted](tx, a[0])
		if tx.isForeign(a[0]) {
			n = 0
		}
		taken := slices.Clone(z)
		if greatest {
			slices.Reverse(taken)
		}
		taken = taken[:max(0, min(n, int64(len(z))))]
		cut(tx, a[0], func(_ int, m member) bool { return taken.find(m.name) >= 0 })
		if len(a) == 1 && len(taken) == 1 { // without a count, the pair is not nested
			return []any{taken[0].name, Double(taken[0].score)}
		}
		return memberArray(taken, true)
	}
}

// memberArray returns an array reply of members, optionally with their scores.
func memberArray(z sorted, withScores bool) any {
	all := make([]any, 0, 2*len(z))
	for _, m := range z {
		all = append(all, m.name)
		if withScores {
			all = append(all, Double(m.score))
		}
	}
	if withScores {
		return Pairs(all)
	}
	return all
}
