package resp

import "strings"

// A pattern is a Redis glob, split at its stars. * matches anything, ? one byte, [a-z] and [^a-z] a
// byte in or outside the set, and \ escapes the next character.
//
// The first part must match at the start of a string and the last at the end. Every other part
// takes its leftmost match.
type pattern []part

// A part of a pattern matches a fixed number of bytes.
type part struct {
	text    string
	size    int // number of bytes it matches
	literal int // length of the prefix before the first metacharacter
}

func parsePattern(text string) (p pattern) {
	begin, size := 0, 0
	end := func(at int) {
		if size > 0 || at == len(text) || len(p) == 0 { // otherwise it lies between two adjacent stars
			own := text[begin:at]
			literal := strings.IndexAny(own, `?[\`)
			if literal < 0 {
				literal = len(own)
			}
			p = append(p, part{own, size, literal})
		}
		begin, size = at+1, 0
	}
	for i := 0; i < len(text); {
		if text[i] == '*' {
			end(i)
			i++
			continue
		}
		n, _ := matchesByte(text[i:], 0)
		i += n
		size++
	}
	end(len(text))
	return p
}

// cost returns the pattern's share of similarPatternsMax. One unit is at most a microsecond for the
// longest channel name. A part with metacharacters between two stars might be compared at every
// position in the name, byte by byte from its first metacharacter.
func (p pattern) cost() int {
	most := 1
	for i := 1; i < len(p)-1; i++ {
		if rest := len(p[i].text) - p[i].literal; rest > 0 {
			most = max(most, 3*(1+rest))
		}
	}
	return most
}

// matches reports whether the pattern matches all of text.
func (p pattern) matches(text string) bool {
	first, last := &p[0], &p[len(p)-1]
	if len(p) == 1 {
		return len(text) == first.size && first.begins(text)
	}
	if len(text) < first.size+last.size || !last.begins(text[len(text)-last.size:]) || !first.begins(text) {
		return false
	}
	text = text[first.size : len(text)-last.size]
	for i := 1; i < len(p)-1; i++ {
		at := p[i].find(text)
		if at < 0 {
			return false
		}
		text = text[at+p[i].size:]
	}
	return true
}

// begins reports whether text, which must be long enough, starts with the part.
func (p *part) begins(text string) bool {
	if !strings.HasPrefix(text, p.text[:p.literal]) {
		return false
	}
	for i, at := p.literal, p.literal; i < p.size; i++ {
		n, ok := matchesByte(p.text[at:], text[i])
		if !ok {
			return false
		}
		at += n
	}
	return true
}

// find returns the index of the part's first match in text, or -1.
func (p *part) find(text string) int {
	for at := 0; ; at++ {
		next := strings.Index(text[at:], p.text[:p.literal])
		at += next
		if next < 0 || at+p.size > len(text) {
			return -1
		}
		if p.begins(text[at:]) {
			return at
		}
	}
}

// matchesByte returns the length of the pattern's first element and whether it matches c.
func matchesByte(pattern string, c byte) (size int, ok bool) {
	switch {
	case pattern == "":
		return 0, false
	case pattern[0] == '?':
		return 1, true
	case pattern[0] == '\\' && len(pattern) > 1:
		return 2, pattern[1] == c
	case pattern[0] != '[':
		return 1, pattern[0] == c
	}
	inside, others := strings.CutPrefix(pattern[1:], "^")
	i, found := 0, false
	for ; i < len(inside) && inside[i] != ']'; i++ {
		if inside[i] == '\\' && i+1 < len(inside) {
			i++
			found = found || inside[i] == c
			continue
		}
		first, last := inside[i], inside[i]
		if i+2 < len(inside) && inside[i+1] == '-' {
			i += 2
			last = inside[i]
		}
		found = found || min(first, last) <= c && c <= max(first, last)
	}
	return len(pattern) - len(inside) + min(i+1, len(inside)), found != others
}
