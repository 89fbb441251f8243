package interpreter

import (
	"math"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// A function is a Go function that scripts can call. It returns the number of its results.
type function = func(frame) int

// A frame is one call of a function. Its methods convert arguments as Lua's libraries do, and raise
// a Lua error if they cannot.
type frame struct {
	*run
	*lua.LState
}

// refusal returns the error for valid Lua that lockd cannot run exactly. It is logged, so what
// must not come from the script.
func refusal(what string) data.Error {
	return data.Error("LOCKD the script had no effect: lockd's Lua does not support " + what +
		"; see " + docs.At + "docs/reference/redis-protocol.md#lua")
}

// refuse ends the script.
func (f frame) refuse(what string) {
	for level := 1; level < callsMax; level++ { // the nearest Lua function has a line
		if line, is := strings.CutPrefix(f.Where(level), chunkName+":"); is {
			what += " (line " + strings.TrimSuffix(line, ":") + ")"
			break
		}
	}
	f.abort(refusal(what))
}

// abort ends the script with an error that it cannot catch.
func (f frame) abort(err error) {
	f.failed = err
	f.RaiseError("%s", err.Error())
}

// results returns values from a function.
func (f frame) results(values ...lua.LValue) int {
	for _, v := range values {
		f.Push(v)
	}
	return len(values)
}

// apply calls a Lua function, and returns its first result.
func (f frame) apply(callee lua.LValue, arguments ...lua.LValue) lua.LValue {
	f.Push(callee)
	f.Call(f.results(arguments...), 1)
	result := f.Get(-1)
	f.Pop(1)
	return result
}

func (f frame) has(i int) bool { return f.Get(i) != lua.LNil }

func (f frame) text(i int) string { return f.textOf(f.Get(i), "argument") }

// textOf returns a string, or a number as a string. The error for any other value names its role.
func (f frame) textOf(v lua.LValue, role string) string {
	switch v := v.(type) {
	case lua.LString:
		return string(v)
	case lua.LNumber:
		return f.formatNumber(float64(v), printedDigits)
	}
	f.RaiseError("bad %s (string expected, got %s)", role, v.Type())
	return ""
}

// cText returns an argument up to its first zero byte, where C ends a string.
func (f frame) cText(i int) string { return beforeZero(f.text(i)) }

func beforeZero(s string) string {
	s, _, _ = strings.Cut(s, "\x00")
	return s
}

func (f frame) number(i int) float64 {
	n, is := asNumber(f.Get(i))
	if !is {
		f.TypeError(i, lua.LTNumber)
	}
	return n
}

// truncated returns an argument without its fraction. Beyond limit, C's result depends on the
// processor.
func (f frame) truncated(i int, limit float64) int64 {
	n := f.number(i)
	if !(math.Abs(n) < limit) { // also NaN
		f.refuse("so large a number as an argument of this function")
	}
	return int64(n)
}

// integer returns an argument that is a count or a table's index.
func (f frame) integer(i int) int { return int(f.truncated(i, math.MaxInt32+1)) }

func (f frame) integerOr(i, absent int) int {
	if !f.has(i) {
		return absent
	}
	return f.integer(i)
}

// position returns an argument that is a position in s, from its start. The result can be 0, or
// beyond the end.
func (f frame) position(i, absent int, s string) int {
	at := int64(absent)
	if f.has(i) {
		at = f.truncated(i, math.MaxInt64)
	}
	if at < 0 {
		at += int64(len(s)) + 1
	}
	return int(min(max(at, 0), int64(len(s))+1))
}

// listable returns an argument that is a table whose entries can be read directly.
func (f frame) listable(i int) *lua.LTable {
	t := f.CheckTable(i)
	f.checkListable(t)
	return t
}

func (f frame) checkListable(t *lua.LTable) {
	if f.isLibrary(t) { // it has only the entries that the script has used
		f.refuse("listing a library")
	}
}
