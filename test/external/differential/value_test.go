//go:build external

package differential

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// A value is a reply, with the type that it had on the wire.
type value struct {
	kind  byte // its first byte, such as '$'
	null  bool // for RESP2's null string and null array
	text  string
	items []value // a map's items are pairs
	// unit, if set, marks an integer as a clock reading, which two servers give only approximately.
	unit time.Duration
}

func (v value) isError() bool { return v.kind == '-' || v.kind == '!' }

// code returns an error's first word, or "" for any other value.
func (v value) code() string {
	if !v.isError() {
		return ""
	}
	word, _, _ := strings.Cut(v.text, " ")
	return word
}

func (v value) String() string {
	switch {
	case v.null:
		return string(v.kind) + "-1"
	case strings.IndexByte(aggregates, v.kind) >= 0:
		shown := make([]string, len(v.items))
		for i, item := range v.items {
			shown[i] = item.String()
		}
		return string(v.kind) + "[" + strings.Join(shown, " ") + "]"
	case strings.IndexByte(":,#_(", v.kind) >= 0:
		return string(v.kind) + v.text
	}
	return string(v.kind) + strconv.QuoteToASCII(v.text)
}

// unordered sorts an aggregate whose order is unspecified. Runs of width items stay together.
func (v value) unordered(width int) value {
	runs := slices.Collect(slices.Chunk(v.items, width))
	slices.SortStableFunc(runs, func(a, b []value) int { return strings.Compare(a[0].String(), b[0].String()) })
	v.items = slices.Concat(runs...)
	return v
}

// reading marks an integer as a clock reading, such as a TTL.
func (v value) reading(unit time.Duration) value {
	v.unit = unit
	return v
}

// agrees reports whether two values are equal, apart from the wording of errors, the spelling of
// doubles, and clock readings that are within the tolerance.
func (v value) agrees(w value, tolerance time.Duration) bool {
	switch {
	case v.kind != w.kind || v.null != w.null:
		return false
	case v.isError():
		return v.code() == w.code()
	case v.text == w.text:
		return slices.EqualFunc(v.items, w.items, func(a, b value) bool { return a.agrees(b, tolerance) })
	}
	a, errA := strconv.ParseFloat(v.text, 64)
	b, errB := strconv.ParseFloat(w.text, 64)
	switch {
	case errA != nil || errB != nil:
		return false
	case v.kind == ',':
		return a == b
	case v.kind == ':' && v.unit > 0 && a >= 0 && b >= 0: // a negative TTL is a code
		return max(a-b, b-a) <= float64(tolerance/v.unit+1)
	}
	return false
}
