package interpreter

import (
	"fmt"
	"math"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// Some lock clients store a JSON object in a key. Package encoding/json would damage binary tokens,
// and accepts other input than cjson.

const (
	jsonDepthMax = 1000
	// cjson rejects an array that is longer than sparseMin and more than half empty.
	sparseMin = 10
)

// The characters that have a short escape, and their letters.
const (
	jsonEscaped = "\"\\/\b\f\n\r\t"
	jsonLetters = `"\/bfnrt`
)

func encodeJSON(f frame) int {
	if f.GetTop() != 1 {
		f.ArgError(1, "expected 1 argument")
	}
	return f.results(lua.LString(f.toJSON(f.Get(1), 0)))
}

func (f frame) toJSON(value lua.LValue, depth int) string {
	switch v := value.(type) {
	case *lua.LNilType, *lua.LUserData: // the only userdata is null
		return "null"
	case lua.LBool:
		return v.String()
	case lua.LString:
		return quoteJSON(string(v))
	case lua.LNumber:
		if n := float64(v); !math.IsInf(n, 0) && !math.IsNaN(n) {
			return f.formatNumber(n, printedDigits)
		}
	case *lua.LTable:
		if depth == jsonDepthMax {
			f.RaiseError("Cannot serialise, excessive nesting")
		}
		return f.tableToJSON(v, depth+1)
	}
	f.RaiseError("Cannot serialise this %s", value.Type())
	return ""
}

func (f frame) tableToJSON(t *lua.LTable, depth int) string {
	f.checkListable(t)
	var parts []string
	if length := f.arrayLength(t); length > 0 {
		for i := range length {
			parts = append(parts, f.toJSON(item(t, i+1), depth))
		}
		return "[" + strings.Join(parts, ",") + "]"
	}
	t.ForEach(func(key, value lua.LValue) {
		name := f.toJSON(key, depth)
		if key.Type() != lua.LTString {
			name = quoteJSON(f.textOf(key, "key for JSON"))
		}
		parts = append(parts, name+":"+f.toJSON(value, depth))
	})
	slices.Sort(parts) // the order is unspecified, but scripts compare the texts of equal objects
	return "{" + strings.Join(parts, ",") + "}"
}

// arrayLength returns a table's highest index, or 0 if it has any other key.
func (f frame) arrayLength(t *lua.LTable) int {
	count, highest, isArray := 0.0, 0.0, true
	t.ForEach(func(key, _ lua.LValue) {
		n, _ := key.(lua.LNumber)
		count++
		highest = max(highest, float64(n))
		isArray = isArray && n >= 1 && float64(n) == math.Floor(float64(n))
	})
	switch {
	case !isArray:
		return 0
	case highest > math.MaxInt32: // cjson's counter overflows
		f.refuse("so large an index in JSON")
	case highest > sparseMin && highest > 2*count:
		f.RaiseError("Cannot serialise table: excessively sparse array")
	}
	return int(highest)
}

func quoteJSON(s string) string {
	quoted := append(make([]byte, 0, len(s)+2), '"')
	for _, c := range []byte(s) {
		switch short := strings.IndexByte(jsonEscaped, c); {
		case short >= 0:
			quoted = append(quoted, '\\', jsonLetters[short])
		case c < ' ' || c == 0x7f:
			quoted = fmt.Appendf(quoted, `\u%04x`, c)
		default:
			quoted = append(quoted, c)
		}
	}
	return string(append(quoted, '"'))
}
