package interpreter

import (
	"slices"
	"strings"
)

// A pattern is a sequence of elements; see section 5.4.1 of the Lua 5.1 manual. gopher-lua's
// patterns misread sets and anchors, and Go's regular expressions match runes.
type pattern []element

type element struct {
	kind        elementKind
	in          class // for single and frontier
	repetition  byte  // for single: 0, or one of ? * + -
	open, close byte  // for balanced
	capture     int   // for opening, closing and repeated: its index
}

type elementKind int

const (
	_        elementKind = iota
	single               // a class, which can repeat
	opening              // (
	closing              // )
	place                // ()
	repeated             // %1
	balanced             // %b{}
	frontier             // %f[%w]
	theEnd               // $
	// malformed ends a pattern that has an error. Lua raises it only if a search gets that far.
	malformed
)

// capturesMax is Lua's limit.
const capturesMax = 32

// A patternParser reads a pattern from left to right.
type patternParser struct {
	rest     string
	captures int
	open     []int // the captures that have not ended
}

// parsePattern returns a pattern without its anchor, and its number of captures.
func parsePattern(text string) (p pattern, captures int) {
	r := patternParser{rest: text}
	for r.rest != "" {
		p = append(p, r.element())
	}
	return p, r.captures
}

func (r *patternParser) skip(prefix string) (found bool) {
	r.rest, found = strings.CutPrefix(r.rest, prefix)
	return found
}

func (r *patternParser) element() element {
	switch {
	case r.rest == "$":
		r.rest = ""
		return element{kind: theEnd}
	case r.skip("("):
		return r.capture()
	case r.skip(")"):
		if len(r.open) == 0 {
			return r.fail()
		}
		last := r.open[len(r.open)-1]
		r.open = r.open[:len(r.open)-1]
		return element{kind: closing, capture: last}
	case r.skip("%b"):
		if len(r.rest) < 2 {
			return r.fail()
		}
		e := element{kind: balanced, open: r.rest[0], close: r.rest[1]}
		r.rest = r.rest[2:]
		return e
	case r.skip("%f"):
		if !strings.HasPrefix(r.rest, "[") {
			return r.fail()
		}
		return r.class(frontier)
	case len(r.rest) > 1 && r.rest[0] == '%' && isDigit(r.rest[1]):
		index := int(r.rest[1]) - '1'
		if index < 0 || index >= r.captures || slices.Contains(r.open, index) {
			return r.fail()
		}
		r.rest = r.rest[2:]
		return element{kind: repeated, capture: index}
	}
	e := r.class(single)
	if r.rest != "" && strings.IndexByte("?*+-", r.rest[0]) >= 0 {
		e.repetition, r.rest = r.rest[0], r.rest[1:]
	}
	return e
}

func (r *patternParser) capture() element {
	if r.captures == capturesMax {
		return r.fail()
	}
	e := element{kind: place, capture: r.captures}
	r.captures++
	if !r.skip(")") {
		e.kind = opening
		r.open = append(r.open, e.capture)
	}
	return e
}

func (r *patternParser) class(kind elementKind) element {
	e := element{kind: kind}
	e.in, r.rest = parseClass(r.rest)
	if e.in == nil {
		return r.fail()
	}
	return e
}

func (r *patternParser) fail() element {
	r.rest = ""
	return element{kind: malformed}
}
