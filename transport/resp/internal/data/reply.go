package data

import (
	"math"
	"strconv"
)

// Status is a simple string reply such as OK, which clients distinguish from a bulk string.
type Status string

// Error is an error reply. Its first word is the error code.
type Error string

func (e Error) Error() string { return string(e) }

// Map is a reply of alternating keys and values: a map in RESP3, and a flat array in RESP2.
type Map []any

// Set is a reply of distinct values: a set in RESP3, and an array in RESP2.
type Set []any

// Pairs is a reply of alternating members and scores: an array of two-element arrays in RESP3, and
// a flat array in RESP2.
type Pairs []any

// NullArray is the reply for a missing array, which RESP2 distinguishes from a missing string.
type NullArray struct{}

// Double is a floating-point reply: a double in RESP3, and a string in RESP2.
type Double float64

// String formats the number as Redis 7.0 does, with C's %.17g.
func (d Double) String() string {
	switch f := float64(d); {
	case math.IsInf(f, 1):
		return "inf"
	case math.IsInf(f, -1):
		return "-inf"
	case math.IsNaN(f):
		return "nan"
	case f != 0 && math.Abs(f) < 1e17 && f == math.Trunc(f): // the same digits, but faster
		return decimal(int64(f))
	default:
		return strconv.FormatFloat(f, 'g', 17, 64)
	}
}

// InRESP2 returns a reply as a type that RESP2 has, which is how scripts see it. It does not
// convert an array's elements.
func InRESP2(reply any) any {
	switch v := reply.(type) {
	case Map:
		return []any(v)
	case Set:
		return []any(v)
	case Pairs:
		return []any(v)
	case Double:
		return v.String()
	case NullArray:
		return nil
	}
	return reply
}

const ok = Status("OK")

// boolean returns the reply 1 or 0.
func boolean(yes bool) any {
	if yes {
		return int64(1)
	}
	return int64(0)
}

func count(n int) any { return int64(n) }

// stringArray returns an array reply of strings.
func stringArray(all []string) []any {
	reply := make([]any, len(all))
	for i, arg := range all {
		reply[i] = arg
	}
	return reply
}

// orNull returns s if it exists, and null otherwise.
func orNull(s string, exists bool) any {
	if !exists {
		return nil
	}
	return s
}
