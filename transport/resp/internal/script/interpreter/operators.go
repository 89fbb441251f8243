package interpreter

import (
	"math"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// The global names of the functions that rewritten scripts call, apart from arithmetic's.
const (
	opBound       = "(bound)"
	opConcatenate = "(..)"
	opFill        = "(fill)"
	opLength      = "(#)"
	opNegate      = "(negate)"
	opStore       = "(store)"
	opStoreGlobal = "(store global)"
	opReversed    = " reversed" // after an arithmetic operator: the operands are in reverse order
)

// An operator is one of + - * / % ^. gopher-lua's own read "010" as 8, lose the sign of -0, and
// round % and ^ differently.
type operator struct {
	event   string // its metamethod
	compute func(a, b float64) (n float64, isCertain bool)
}

var operators = map[string]operator{
	"+": {"__add", func(a, b float64) (float64, bool) { return a + b, true }},
	"-": {"__sub", func(a, b float64) (float64, bool) { return a - b, true }},
	"*": {"__mul", func(a, b float64) (float64, bool) { return a * b, true }},
	"/": {"__div", func(a, b float64) (float64, bool) { return a / b, true }},
	// The conversion prevents a fused multiply-add.
	"%": {"__mod", func(a, b float64) (float64, bool) { return a - float64(math.Floor(a/b)*b), true }},
	"^": {"__pow", power},
}

func (o operator) apply(f frame) int {
	a, isFirst := asNumber(f.Get(1))
	b, isSecond := asNumber(f.Get(2))
	if !isFirst || !isSecond {
		return f.results(f.overloaded(o.event, f.Get(1), f.Get(2), "perform arithmetic on"))
	}
	return f.certain(o.compute(a, b))
}

func negate(f frame) int {
	if n, is := asNumber(f.Get(1)); is {
		return f.results(lua.LNumber(-n))
	}
	return f.results(f.overloaded("__unm", f.Get(1), f.Get(1), "negate"))
}

func (o operator) applyReversed(f frame) int {
	f.Insert(f.Get(2), 1)
	return o.apply(f)
}

// overloaded calls an operand's metamethod.
func (f frame) overloaded(event string, a, b lua.LValue, action string) lua.LValue {
	for _, operand := range []lua.LValue{a, b} {
		if _, is := operand.(*lua.LTable); !is {
			continue
		}
		if handler := f.GetMetaField(operand, event); handler != lua.LNil {
			return f.apply(handler, a, b)
		}
	}
	f.RaiseError("attempt to %s a %s and a %s value", action, a.Type(), b.Type())
	return nil
}

// concatenate joins its operands from right to left.
func concatenate(f frame) int {
	var room [8]string
	for f.GetTop() > 1 {
		first := f.GetTop() + 1
		for first > 1 && lua.LVCanConvToString(f.Get(first-1)) {
			first--
		}
		if first >= f.GetTop() {
			joined := f.overloaded("__concat", f.Get(-2), f.Get(-1), "concatenate")
			f.Pop(2)
			f.Push(joined)
			continue
		}
		parts := room[:0]
		for i := first; i <= f.GetTop(); i++ {
			parts = append(parts, f.text(i))
		}
		f.SetTop(first - 1)
		f.Push(lua.LString(strings.Join(parts, "")))
	}
	return 1
}

func bound(f frame) int {
	n, is := asNumber(f.Get(1))
	if !is {
		f.RaiseError("'for' limit must be a number")
	}
	return f.results(lua.LNumber(n))
}

func lengthOf(f frame) int {
	switch v := f.Get(1).(type) {
	case lua.LString:
		return f.results(lua.LNumber(len(v)))
	case *lua.LTable:
		return f.results(lua.LNumber(f.length(v)))
	}
	f.RaiseError("attempt to get length of a %s value", f.Get(1).Type())
	return 0
}

// store implements t[k] = v.
func store(f frame) int {
	target, key, value := f.Get(1), f.Get(2), f.Get(3)
	for range lua.MaxTableGetLoop {
		t, is := target.(*lua.LTable)
		if !is {
			f.RaiseError("attempt to index a %s value", target.Type())
		}
		handler := f.GetMetaField(t, "__newindex")
		if handler == lua.LNil || t.RawGet(key) != lua.LNil {
			f.set(t, key, value)
			return 0
		}
		f.set(t, key, lua.LNil) // Lua checks the key and makes room for it in any case
		if handler.Type() == lua.LTFunction {
			f.apply(handler, t, key, value)
			return 0
		}
		target = handler
	}
	f.RaiseError("loop in settable")
	return 0
}

func storeGlobal(f frame) int {
	f.RaiseError(readOnlyMessage)
	return 0
}

// The kinds of field in a constructor.
const (
	layoutItem     = 'i'
	layoutKeyValue = 'k'
	layoutValueKey = 'v'
)

// fill adds a part of a constructor to a table, and returns the table. Its arguments are the table
// (nil at first), the index of the first item, the layout, and the fields. If the last field is an
// item, it can have any number of values.
func fill(f frame) int {
	const fields = 4
	first, layout := f.integer(2), f.text(3)
	t, exists := f.Get(1).(*lua.LTable)
	if !exists {
		t = f.CreateTable(f.GetTop()-fields+1, 0)
	}
	var items []lua.LValue
	at := fields
	for i := 0; at <= f.GetTop(); i++ {
		switch layout[min(i, len(layout)-1)] {
		case layoutKeyValue:
			f.RawSet(t, f.Get(at), f.Get(at+1))
			at += 2
		case layoutValueKey:
			f.RawSet(t, f.Get(at+1), f.Get(at))
			at += 2
		default:
			items = append(items, f.Get(at))
			at++
		}
	}
	for i, item := range items {
		t.RawSetInt(first+i, item)
	}
	if written := strings.Count(layout, string(layoutItem)); !exists && written <= exactArrayMax {
		f.constructed(t, len(items))
	}
	return f.results(t)
}
