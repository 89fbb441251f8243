package interpreter

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// This file has the functions of the string library that take a pattern.

// startOffset returns the offset in s that the third argument names.
func (f frame) startOffset(s string) int { return max(f.position(3, 1, s), 1) - 1 }

// search finds the first match for string.find or string.match, or returns nil.
func (f frame) search() *matcher {
	s := f.text(1)
	text, isAnchored := strings.CutPrefix(f.cText(2), "^")
	m := newMatcher(s, text)
	for at := f.startOffset(s); !m.matchesAt(f, at); at++ {
		if isAnchored || at == len(s) {
			return nil
		}
	}
	return m
}

func stringFind(f frame) int {
	s, text := f.text(1), f.text(2)
	if f.ToBool(4) || !strings.ContainsAny(beforeZero(text), "^$*+?.([%-") {
		offset := f.startOffset(s)
		at := strings.Index(s[offset:], text)
		if at < 0 {
			return f.results(lua.LNil)
		}
		return f.results(lua.LNumber(offset+at+1), lua.LNumber(offset+at+len(text)))
	}
	m := f.search()
	if m == nil {
		return f.results(lua.LNil)
	}
	return f.results(lua.LNumber(m.start+1), lua.LNumber(m.end)) + f.results(m.all(f)[:len(m.captures)]...)
}

func stringMatch(f frame) int {
	m := f.search()
	if m == nil {
		return f.results(lua.LNil)
	}
	return f.results(m.all(f)...)
}

func stringGmatch(f frame) int {
	m := newMatcher(f.text(1), f.cText(2))
	at := 0
	return f.results(f.newFunction(func(f frame) int {
		for ; at <= len(m.subject); at++ {
			if m.matchesAt(f, at) {
				at = max(m.end, at+1)
				return f.results(m.all(f)...)
			}
		}
		return 0
	}))
}

func stringGsub(f frame) int {
	s := f.text(1)
	text, isAnchored := strings.CutPrefix(f.cText(2), "^")
	limit := f.integerOr(4, len(s)+1)
	f.CheckTypes(3, lua.LTString, lua.LTNumber, lua.LTTable, lua.LTFunction)
	m := newMatcher(s, text)
	var b strings.Builder
	at, count := 0, 0
	for more := true; more && count < limit; more = more && !isAnchored {
		found := m.matchesAt(f, at)
		if found {
			count++
			b.WriteString(f.replacement(m))
		}
		switch {
		case found && m.end > at:
			at = m.end
		case at < len(s):
			b.WriteByte(s[at])
			at++
		default:
			more = false
		}
	}
	return f.results(lua.LString(b.String()+s[at:]), lua.LNumber(count))
}

// replacement returns the text that gsub's third argument gives for the last match.
func (f frame) replacement(m *matcher) string {
	var v lua.LValue
	switch source := f.Get(3).(type) {
	case *lua.LFunction:
		v = f.apply(source, m.all(f)...)
	case *lua.LTable:
		v = f.GetTable(source, m.capture(f, 0))
	default:
		return f.expand(m, f.text(3))
	}
	if lua.LVIsFalse(v) {
		return m.whole()
	}
	return f.textOf(v, "replacement value")
}

// expand replaces %0 to %9 in a template.
func (f frame) expand(m *matcher, template string) string {
	var b strings.Builder
	for {
		literal, rest, found := strings.Cut(template, "%")
		b.WriteString(literal)
		switch {
		case !found:
			return b.String()
		case rest == "": // Lua copies the zero that ends a C string
			return b.String() + "\x00"
		case rest[0] == '0':
			b.WriteString(m.whole())
		case isDigit(rest[0]):
			b.WriteString(f.textOf(m.capture(f, int(rest[0]-'1')), "capture"))
		default:
			b.WriteByte(rest[0])
		}
		template = rest[1:]
	}
}
