package data

import (
	"math"
	"slices"
	"strings"
)

func getString(tx *Tx, a []string) any {
	v, held := get[text](tx, a[0])
	return orNull(string(v), held)
}

// setOptions holds the options of SET.
type setOptions struct {
	nx, xx, get, keep bool
	compare, with     string // ifeq or ifne, and its argument
	expiry            expiry
}

var errDigest = Error("LOCKD IFDEQ and IFDNE are not supported: compare the value with IFEQ or IFNE")

// parseSetOptions parses the options of SET. If one is repeated, the last counts.
func (tx *Tx) parseSetOptions(options []string) (s setOptions) {
	var unit, when string
	for i := 0; i < len(options); i++ {
		option, hasArgument := strings.ToLower(options[i]), i+1 < len(options)
		switch {
		case option == "nx" && !s.xx:
			s.nx = true
		case option == "xx" && !s.nx:
			s.xx = true
		case option == "get":
			s.get = true
		case option == "keepttl" && unit == "":
			s.keep = true
		case (option == "ifeq" || option == "ifne") && (s.compare == "" || s.compare == option) && hasArgument:
			i++
			s.compare, s.with = option, options[i]
		case option == "ifdeq", option == "ifdne":
			fail(errDigest)
		case isUnit(option) && (unit == "" || unit == option) && !s.keep && hasArgument:
			i++
			unit, when = option, options[i]
		default:
			fail(errSyntax)
		}
	}
	if s.compare != "" && (s.nx || s.xx) { // Redis accepts some orders, contrary to its documentation
		fail(Error("LOCKD SET takes only one of NX, XX, IFEQ and IFNE"))
	}
	if unit != "" {
		s.expiry = tx.parsePositiveExpiry(when, unit, "set")
	}
	return s
}

func setString(tx *Tx, a []string) any {
	s, k := tx.parseSetOptions(a[2:]), tx.key(a[0])
	old, is := k.value.(text)
	if k.value != nil && !is && (s.get || s.compare != "") {
		fail(errWrongType)
	}
	var reply any = ok
	if s.get {
		reply = orNull(string(old), is)
	}
	refused := s.nx && k.value != nil || s.xx && k.value == nil ||
		s.compare == "ifeq" && (k.value == nil || string(old) != s.with) || s.compare == "ifne" && k.value != nil &&
		string(old) == s.with
	if refused {
		if s.get {
			return reply
		}
		return nil
	}
	tx.put(a[0], text(a[1]))
	if !s.keep {
		tx.setExpiry(a[0], s.expiry)
	}
	return reply
}

func setnx(tx *Tx, a []string) any { return boolean(setString(tx, []string{a[0], a[1], "nx"}) != nil) }

// setFor implements SETEX and PSETEX.
func setFor(command, unit string) func(*Tx, []string) any {
	return func(tx *Tx, a []string) any {
		e := tx.parsePositiveExpiry(a[1], unit, command)
		tx.put(a[0], text(a[2]))
		tx.setExpiry(a[0], e)
		return ok
	}
}

func getset(tx *Tx, a []string) any { return setString(tx, []string{a[0], a[1], "get"}) }

func getdel(tx *Tx, a []string) any {
	v, held := get[text](tx, a[0])
	tx.drop(a[0])
	return orNull(string(v), held)
}

func getex(tx *Tx, a []string) any {
	var how, when string
	for i := 1; i < len(a); i++ {
		switch option := strings.ToLower(a[i]); {
		case how != "" && how != option:
			fail(errSyntax)
		case option == "persist":
			how = option
		case isUnit(option) && i+1 < len(a):
			i++
			how, when = option, a[i]
		default:
			fail(errSyntax)
		}
	}
	v, held := get[text](tx, a[0])
	switch {
	case held && how == "persist":
		persist(tx, a)
	case held && how != "":
		tx.setExpiry(a[0], tx.parsePositiveExpiry(when, how, "getex"))
	}
	return orNull(string(v), held)
}

func mget(tx *Tx, a []string) any {
	all := make([]any, len(a))
	for i, name := range a {
		v, is := tx.key(name).value.(text)
		all[i] = orNull(string(v), is)
	}
	return all
}

func mset(tx *Tx, a []string) any {
	if len(a)%2 != 0 {
		fail(Error("ERR wrong number of arguments for 'mset' command"))
	}
	for pair := range slices.Chunk(a, 2) {
		tx.put(pair[0], text(pair[1]))
		tx.setExpiry(pair[0], expiry{})
	}
	return ok
}

func msetnx(tx *Tx, a []string) any {
	if len(a)%2 != 0 {
		fail(Error("ERR wrong number of arguments for 'msetnx' command"))
	}
	for i := 0; i < len(a); i += 2 {
		if tx.key(a[i]).value != nil {
			return count(0)
		}
	}
	mset(tx, a)
	return count(1)
}

func strlen(tx *Tx, a []string) any {
	v, _ := get[text](tx, a[0])
	return count(len(v))
}

func appendText(tx *Tx, a []string) any {
	v, _ := get[text](tx, a[0])
	v += text(a[1])
	tx.put(a[0], v)
	return count(len(v))
}

func getrange(tx *Tx, a []string) any {
	p := parseRange(a[1], a[2])
	v, _ := get[text](tx, a[0])
	if p.last < 0 && (p.first >= 0 || p.first <= p.last) { // unlike in a list, it stops at the first byte
		p.last = max(p.last, -int64(len(v)))
	}
	from, to := p.of(len(v))
	return string(v[from:to])
}

func step(by int64) func(*Tx, []string) any {
	return func(tx *Tx, a []string) any { return incr(tx, a[0], by) }
}

func incrby(tx *Tx, a []string) any { return incr(tx, a[0], integer(a[1])) }

func decrby(tx *Tx, a []string) any {
	by := integer(a[1])
	if by == math.MinInt64 {
		fail(Error("ERR decrement would overflow"))
	}
	return incr(tx, a[0], -by)
}

func incr(tx *Tx, name string, by int64) any {
	v, held := get[text](tx, name)
	if tx.isForeign(name) {
		fail(errForeign)
	}
	n := int64(0)
	if held {
		n = integer(string(v))
	}
	n = add(n, by)
	tx.put(name, text(decimal(n)))
	return n
}

// delex implements DELEX key [IFEQ value | IFNE value], from Redis 8.4.
func delex(tx *Tx, a []string) any {
	if len(a) == 1 {
		return del(tx, a)
	}
	if len(a) != 3 {
		fail(Error("ERR wrong number of arguments for 'delex' command"))
	}
	v := tx.key(a[0]).value
	if v == nil {
		return count(0)
	}
	old, isText := v.(text)
	how := strings.ToLower(a[1])
	switch {
	case !isText:
		fail(Error("ERR Key should be of string type if conditions are specified"))
	case how == "ifdeq", how == "ifdne":
		fail(errDigest)
	case how != "ifeq" && how != "ifne":
		fail(errSyntax)
	}
	return boolean((string(old) == a[2]) == (how == "ifeq") && tx.drop(a[0]))
}

// delifeq implements DELIFEQ key value, from Valkey 9.
func delifeq(tx *Tx, a []string) any {
	v, held := get[text](tx, a[0])
	return boolean(held && string(v) == a[1] && tx.drop(a[0]))
}
