package interpreter

import (
	"math"
	"slices"

	lua "github.com/yuin/gopher-lua"
)

// This file, format.go and search.go have Lua's string library, which section 5.4 of the Lua 5.1
// manual defines. Strings are bytes, and only ASCII has letters.

func stringLen(f frame) int { return f.results(lua.LNumber(len(f.text(1)))) }

// between returns the bytes from first to last, counted from 1.
func between(s string, first, last int) string {
	first, last = max(first, 1), min(last, len(s))
	if first > last {
		return ""
	}
	return s[first-1 : last]
}

func stringSub(f frame) int {
	s := f.text(1)
	f.number(2) // it is not optional
	return f.results(lua.LString(between(s, f.position(2, 1, s), f.position(3, -1, s))))
}

func stringByte(f frame) int {
	s := f.text(1)
	first := f.position(2, 1, s)
	bytes := between(s, first, f.position(3, first, s))
	if len(bytes)+f.GetTop() > unpackMax {
		f.RaiseError("string slice too long")
	}
	for _, c := range []byte(bytes) {
		f.Push(lua.LNumber(c))
	}
	return len(bytes)
}

func stringChar(f frame) int {
	bytes := make([]byte, f.GetTop())
	for i := range bytes {
		c := f.integer(i + 1)
		if c < 0 || c > math.MaxUint8 {
			f.ArgError(i+1, "invalid value")
		}
		bytes[i] = byte(c)
	}
	return f.results(lua.LString(bytes))
}

// changeCase returns string.upper or string.lower, given the first letter of each alphabet.
func changeCase(from, to byte) function {
	return func(f frame) int {
		bytes := []byte(f.text(1))
		for i, c := range bytes {
			if from <= c && c <= from+'z'-'a' {
				bytes[i] = c - from + to
			}
		}
		return f.results(lua.LString(bytes))
	}
}

func stringRep(f frame) int { return f.results(lua.LString(repeat(f.text(1), f.integer(2)))) }

func stringReverse(f frame) int {
	bytes := []byte(f.text(1))
	slices.Reverse(bytes)
	return f.results(lua.LString(bytes))
}
