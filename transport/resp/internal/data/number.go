package data

import (
	"math"
	"strconv"
)

func decimal(n int64) string { return strconv.FormatInt(n, 10) }

// parse returns text as an integer, or 0 if it is not one.
func parse(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// integer parses an integer as Redis does, accepting only the canonical form.
func integer(text string) int64 {
	n, valid := ParseInteger(text)
	if !valid {
		fail(ErrInteger)
	}
	return n
}

// ErrInteger is the reply to an argument that ParseInteger rejects.
const ErrInteger = Error("ERR value is not an integer or out of range")

// ParseInteger parses an integer as Redis does: without a plus sign or leading zeros.
func ParseInteger(text string) (n int64, valid bool) {
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil && decimal(n) == text
}

// add returns a + b, and fails the command on overflow.
func add(a, b int64) int64 {
	if b > 0 && a > math.MaxInt64-b || b < 0 && a < math.MinInt64-b {
		fail(Error("ERR increment or decrement would overflow"))
	}
	return a + b
}

// An indexRange is an inclusive range of indexes. Negative indexes count from the end.
type indexRange struct{ first, last int64 }

func parseRange(first, last string) indexRange { return indexRange{integer(first), integer(last)} }

// of returns the half-open range that p selects among n items.
func (p indexRange) of(n int) (from, to int) {
	from = min(max(resolveIndex(p.first, n), 0), n)
	return from, max(from, min(resolveIndex(p.last, n)+1, n))
}

func resolveIndex(i int64, n int) int {
	if i < 0 {
		i += int64(n)
	}
	return int(max(-1, min(i, int64(n))))
}
