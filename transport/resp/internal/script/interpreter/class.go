package interpreter

import "strings"

// A class is a set of bytes in a pattern, such as %d or [a-f].
type class func(c byte) bool

func isDigit(c byte) bool  { return '0' <= c && c <= '9' }
func isLower(c byte) bool  { return 'a' <= c && c <= 'z' }
func isUpper(c byte) bool  { return 'A' <= c && c <= 'Z' }
func isLetter(c byte) bool { return isLower(c) || isUpper(c) }
func isWord(c byte) bool   { return isLetter(c) || isDigit(c) }

var namedClasses = map[byte]class{
	'a': isLetter,
	'c': func(c byte) bool { return c < ' ' || c == 0x7f },
	'd': isDigit,
	'l': isLower,
	'p': func(c byte) bool { return ' ' < c && c < 0x7f && !isWord(c) },
	's': func(c byte) bool { return strings.IndexByte(spaces, c) >= 0 },
	'u': isUpper,
	'w': isWord,
	'x': func(c byte) bool { return strings.IndexByte("0123456789abcdefABCDEF", c) >= 0 },
	'z': func(c byte) bool { return c == 0 },
}

func span(low, high byte) class { return func(c byte) bool { return low <= c && c <= high } }

func (in class) negated() class { return func(c byte) bool { return !in(c) } }

// escaped returns the class that a percent sign makes of c.
func escaped(c byte) class {
	if named := namedClasses[c]; named != nil {
		return named
	}
	if named := namedClasses[c-'A'+'a']; named != nil {
		return named.negated()
	}
	return span(c, c)
}

// parseClass reads the class at the start of a pattern. It returns nil if that is malformed.
func parseClass(pattern string) (in class, rest string) {
	switch first := pattern[0]; {
	case first == '.':
		return span(0, 0xff), pattern[1:]
	case first == '[':
		return parseSet(pattern[1:])
	case first != '%':
		return span(first, first), pattern[1:]
	case len(pattern) > 1:
		return escaped(pattern[1]), pattern[2:]
	}
	return nil, ""
}

// parseSet reads what follows an opening bracket.
func parseSet(pattern string) (in class, rest string) {
	pattern, isNegated := strings.CutPrefix(pattern, "^")
	end := 0
	for end < len(pattern) && (end == 0 || pattern[end] != ']') { // the first member can be a bracket
		if pattern[end] == '%' {
			end++
		}
		end++
	}
	if end >= len(pattern) {
		return nil, ""
	}
	var members []class
	for i := 0; i < end; i++ {
		switch {
		case pattern[i] == '%': // never the start of a range: [%w-_] has letters, digits, - and _
			i++
			members = append(members, escaped(pattern[i]))
		case i+2 < end && pattern[i+1] == '-':
			members = append(members, span(pattern[i], pattern[i+2]))
			i += 2
		default:
			members = append(members, span(pattern[i], pattern[i]))
		}
	}
	return func(c byte) bool {
		for _, has := range members {
			if has(c) {
				return !isNegated
			}
		}
		return isNegated
	}, pattern[end+1:]
}
