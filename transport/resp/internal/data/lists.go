package data

import (
	"slices"
	"strings"
)

// push implements LPUSH and RPUSH or, with mustExist, LPUSHX and RPUSHX.
func push(left, mustExist bool) func(*Tx, []string) any {
	return func(tx *Tx, a []string) any {
		l, held := get[list](tx, a[0])
		if mustExist && !held {
			return count(0)
		}
		for _, item := range a[1:] {
			l = l.with(item, left)
		}
		tx.put(a[0], l)
		return count(len(l))
	}
}

func (l list) with(item string, left bool) list {
	if left {
		return slices.Insert(l, 0, item)
	}
	return append(l, item)
}

// take removes an item from one end.
func (l list) take(left bool) (string, list) {
	if left {
		return l[0], l[1:]
	}
	return l[len(l)-1], l[:len(l)-1]
}

func pop(left bool) func(*Tx, []string) any {
	return func(tx *Tx, a []string) any {
		n := int64(1)
		if len(a) > 2 {
			fail(Error("ERR wrong number of arguments for this command"))
		}
		if len(a) == 2 {
			n = integer(a[1])
			if n < 0 {
				fail(errNegative)
			}
		}
		l, held := get[list](tx, a[0])
		if !held || tx.isForeign(a[0]) { // an item would be a semaphore's token
			if len(a) == 2 {
				return NullArray{}
			}
			return nil
		}
		if n == 0 {
			return []any{}
		}
		var taken []any
		for ; n > 0 && len(l) > 0; n-- {
			var item string
			item, l = l.take(left)
			taken = append(taken, item)
		}
		tx.put(a[0], l)
		if len(a) == 1 {
			return taken[0]
		}
		return taken
	}
}

func llen(tx *Tx, a []string) any {
	l, _ := get[list](tx, a[0])
	return count(len(l))
}

func lrange(tx *Tx, a []string) any {
	p := parseRange(a[1], a[2])
	l, _ := get[list](tx, a[0])
	from, to := p.of(len(l))
	return stringArray(l[from:to])
}

func lindex(tx *Tx, a []string) any {
	l, held := get[list](tx, a[0])
	if !held {
		return nil
	}
	i := resolveIndex(integer(a[1]), len(l))
	if i < 0 || i >= len(l) {
		return nil
	}
	return l[i]
}

func lrem(tx *Tx, a []string) any {
	most := integer(a[1])
	l, held := get[list](tx, a[0])
	if !held {
		return count(0)
	}
	if tx.isForeign(a[0]) {
		fail(errForeign)
	}
	if most < 0 { // from the end
		slices.Reverse(l)
	}
	n, removed := max(most, -most), int64(0)
	l = slices.DeleteFunc(l, func(item string) bool {
		if item != a[2] || n > 0 && removed == n {
			return false
		}
		removed++
		return true
	})
	if most < 0 {
		slices.Reverse(l)
	}
	if removed > 0 {
		tx.put(a[0], l)
	}
	return removed
}

func ltrim(tx *Tx, a []string) any {
	p := parseRange(a[1], a[2])
	l, held := get[list](tx, a[0])
	from, to := p.of(len(l))
	if held {
		tx.put(a[0], l[from:to])
	}
	return ok
}

func lset(tx *Tx, a []string) any {
	l, held := get[list](tx, a[0])
	if !held {
		fail(Error("ERR no such key"))
	}
	i := resolveIndex(integer(a[1]), len(l))
	if i < 0 || i >= len(l) {
		fail(Error("ERR index out of range"))
	}
	l[i] = a[2]
	tx.put(a[0], l)
	return ok
}

func rpoplpush(tx *Tx, a []string) any { return lmove(tx, []string{a[0], a[1], "right", "left"}) }

func lmove(tx *Tx, a []string) any {
	side := func(arg string) bool {
		if !strings.EqualFold(arg, "left") && !strings.EqualFold(arg, "right") {
			fail(errSyntax)
		}
		return strings.EqualFold(arg, "left")
	}
	from, to := side(a[2]), side(a[3])
	l, held := get[list](tx, a[0])
	if !held || tx.isForeign(a[0]) {
		return nil
	}
	get[list](tx, a[1])
	item, rest := l.take(from)
	if a[0] == a[1] { // a rotation keeps the expiry, even with a single item
		tx.put(a[0], list(slices.Clone(rest)).with(item, to))
		return item
	}
	tx.put(a[0], slices.Clone(rest))
	dest, _ := get[list](tx, a[1])
	tx.put(a[1], dest.with(item, to))
	return item
}
