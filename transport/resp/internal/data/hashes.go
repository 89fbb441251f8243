package data

import "slices"

func hget(tx *Tx, a []string) any {
	h, _ := get[hash](tx, a[0])
	return orNull(h.get(a[1]))
}

// setFields sets the field-value pairs and returns the number of new fields.
func setFields(tx *Tx, a []string, command string) int {
	if len(a)%2 != 1 {
		fail(Error("ERR wrong number of arguments for '" + command + "' command"))
	}
	h, _ := get[hash](tx, a[0])
	n := 0
	for pair := range slices.Chunk(a[1:], 2) {
		if h.put(pair[0], pair[1]) {
			n++
		}
	}
	tx.put(a[0], h)
	return n
}

func hset(tx *Tx, a []string) any { return count(setFields(tx, a, "hset")) }

func hmset(tx *Tx, a []string) any {
	setFields(tx, a, "hmset")
	return ok
}

func hsetnx(tx *Tx, a []string) any {
	h, _ := get[hash](tx, a[0])
	if h.find(a[1]) >= 0 || tx.isForeign(a[0]) {
		return count(0)
	}
	return hset(tx, a)
}

func hmget(tx *Tx, a []string) any {
	h, _ := get[hash](tx, a[0])
	all := make([]any, 0, len(a)-1)
	for _, name := range a[1:] {
		all = append(all, orNull(h.get(name)))
	}
	return all
}

func hgetall(tx *Tx, a []string) any {
	h, _ := get[hash](tx, a[0])
	all := make(Map, 0, 2*len(h))
	for _, f := range h {
		all = append(all, f.name, f.value)
	}
	return all
}

func hkeys(tx *Tx, a []string) any {
	h, _ := get[hash](tx, a[0])
	all := make([]any, 0, len(h))
	for _, f := range h {
		all = append(all, f.name)
	}
	return all
}

func hvals(tx *Tx, a []string) any {
	h, _ := get[hash](tx, a[0])
	all := make([]any, 0, len(h))
	for _, f := range h {
		all = append(all, f.value)
	}
	return all
}

func hdel(tx *Tx, a []string) any {
	h, held := get[hash](tx, a[0])
	before := len(h)
	h = slices.DeleteFunc(h, func(f field) bool { return slices.Contains(a[1:], f.name) })
	if held && len(h) < before {
		tx.put(a[0], h)
	}
	return count(before - len(h))
}

func hexists(tx *Tx, a []string) any {
	h, _ := get[hash](tx, a[0])
	return boolean(h.find(a[1]) >= 0)
}

func hlen(tx *Tx, a []string) any {
	h, _ := get[hash](tx, a[0])
	return count(len(h))
}

func hincrby(tx *Tx, a []string) any {
	by := integer(a[2])
	h, _ := get[hash](tx, a[0])
	n := int64(0)
	if i := h.find(a[1]); i >= 0 {
		n = parse(h[i].value)
		if decimal(n) != h[i].value {
			fail(Error("ERR hash value is not an integer"))
		}
	}
	n = add(n, by)
	h.put(a[1], decimal(n))
	tx.put(a[0], h)
	return n
}
