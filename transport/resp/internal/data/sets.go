package data

import (
	"cmp"
	"slices"
)

func sadd(tx *Tx, a []string) any {
	s, _ := get[set](tx, a[0])
	before := len(s)
	for _, name := range a[1:] {
		if !slices.Contains(s, name) {
			s = append(s, name)
		}
	}
	if len(s) > before {
		tx.put(a[0], s)
	}
	return count(len(s) - before)
}

func srem(tx *Tx, a []string) any {
	s, held := get[set](tx, a[0])
	before := len(s)
	s = slices.DeleteFunc(s, func(name string) bool { return slices.Contains(a[1:], name) })
	if held && len(s) < before {
		tx.put(a[0], s)
	}
	return count(before - len(s))
}

func smembers(tx *Tx, a []string) any {
	s, _ := get[set](tx, a[0])
	if !slices.ContainsFunc(s, func(name string) bool { return decimal(parse(name)) != name }) {
		s = slices.Clone(s) // Redis keeps a set of integers sorted
		slices.SortFunc(s, func(a, b string) int { return cmp.Compare(parse(a), parse(b)) })
	}
	return Set(stringArray(s))
}

func sismember(tx *Tx, a []string) any {
	s, _ := get[set](tx, a[0])
	return boolean(slices.Contains(s, a[1]))
}

func scard(tx *Tx, a []string) any {
	s, _ := get[set](tx, a[0])
	return tx.cardinality(a[0], len(s))
}
