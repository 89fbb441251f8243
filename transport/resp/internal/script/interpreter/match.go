package interpreter

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// A matcher searches one string for one pattern, by backtracking.
type matcher struct {
	subject  string
	pattern  pattern
	captures []capture // of the last match

	start, end  int  // of the last match
	isMalformed bool // the search has reached an error in the pattern
}

type capture struct {
	start, end int
	kind       elementKind // of the element that has set it last
}

func newMatcher(subject, text string) *matcher {
	p, captures := parsePattern(text)
	return &matcher{subject: subject, pattern: p, captures: make([]capture, captures)}
}

// matchesAt reports whether the pattern matches at an offset.
func (m *matcher) matchesAt(f frame, offset int) bool {
	m.start = offset
	found := m.continues(m.pattern, offset)
	if m.isMalformed {
		f.RaiseError("malformed pattern")
	}
	return found
}

// continues reports whether the rest of the pattern matches at an offset. It also returns true to
// abandon a malformed pattern.
func (m *matcher) continues(rest pattern, at int) bool {
	for i := range rest {
		e := &rest[i]
		if e.repetition != 0 {
			return m.repeats(e, rest[i+1:], at)
		}
		var matches bool
		at, matches = m.step(e, at)
		if !matches {
			return false
		}
	}
	m.end = at
	return true
}

// step matches an element that has no alternatives.
func (m *matcher) step(e *element, at int) (after int, matches bool) {
	switch e.kind {
	case single:
		return at + 1, m.has(e.in, at)
	case opening, place:
		m.captures[e.capture] = capture{start: at, kind: e.kind}
	case closing:
		m.captures[e.capture].end = at
		m.captures[e.capture].kind = closing
	case repeated:
		c := m.captures[e.capture]
		return at + c.end - c.start, c.kind != place && strings.HasPrefix(m.subject[at:], m.subject[c.start:c.end])
	case balanced:
		return m.balance(e, at)
	case frontier:
		return at, !e.in(m.byteAt(at-1)) && e.in(m.byteAt(at))
	case theEnd:
		return at, at == len(m.subject)
	case malformed:
		m.isMalformed = true
	}
	return at, true
}

func (m *matcher) has(in class, at int) bool { return at < len(m.subject) && in(m.subject[at]) }

// byteAt returns a byte of the subject, which is surrounded by zeros.
func (m *matcher) byteAt(at int) byte {
	if at < 0 || at == len(m.subject) {
		return 0
	}
	return m.subject[at]
}

// repeats tries each number of repetitions: the lowest first for -, and otherwise the highest.
func (m *matcher) repeats(e *element, rest pattern, at int) bool {
	if e.repetition == '-' {
		for !m.continues(rest, at) {
			if !m.has(e.in, at) {
				return false
			}
			at++
		}
		return true
	}
	shortest, end := at, at
	if e.repetition == '+' {
		shortest++
	}
	for m.has(e.in, end) && (e.repetition != '?' || end == at) {
		end++
	}
	for ; end >= shortest; end-- {
		if m.continues(rest, end) {
			return true
		}
	}
	return false
}

func (m *matcher) balance(e *element, at int) (after int, matches bool) {
	if !m.has(span(e.open, e.open), at) {
		return at, false
	}
	depth := 1
	for at++; at < len(m.subject) && depth > 0; at++ {
		switch m.subject[at] {
		case e.close:
			depth--
		case e.open:
			depth++
		}
	}
	return at, depth == 0
}

func (m *matcher) whole() string { return m.subject[m.start:m.end] }

// capture returns a capture of the last match. Without any, the first one is the whole match.
func (m *matcher) capture(f frame, index int) lua.LValue {
	switch {
	case index == 0 && len(m.captures) == 0:
		return lua.LString(m.whole())
	case index >= len(m.captures):
		f.RaiseError("invalid capture index")
	}
	c := m.captures[index]
	switch c.kind {
	case place:
		return lua.LNumber(c.start + 1)
	case opening:
		f.RaiseError("unfinished capture")
	default:
	}
	return lua.LString(m.subject[c.start:c.end])
}

// all returns every capture, or the whole match if there are none.
func (m *matcher) all(f frame) []lua.LValue {
	values := make([]lua.LValue, max(len(m.captures), 1))
	for i := range values {
		values[i] = m.capture(f, i)
	}
	return values
}
