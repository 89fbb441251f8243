package interpreter

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// This file has Lua's global functions, apart from those in errors.go. Section 5.1 of the Lua 5.1
// manual defines them.

// The hidden globals that hold the results of ipairs and pairs.
const (
	ipairsIterator = "(ipairs)"
	pairsIterator  = "(pairs)"
)

// unpackMax is the size of a C function's stack in Lua.
const unpackMax = 8000

func typeOf(f frame) int { return f.results(lua.LString(f.CheckAny(1).Type().String())) }

func toString(f frame) int {
	switch v := f.CheckAny(1).(type) {
	case lua.LNumber:
		return f.results(lua.LString(f.text(1)))
	case *lua.LUserData:
		return f.results(lua.LString("userdata: (nil)"))
	case *lua.LTable:
		if handler := f.GetMetaField(v, "__tostring"); handler != lua.LNil {
			return f.results(f.apply(handler, v))
		}
	}
	return f.results(lua.LString(f.Get(1).String()))
}

func toNumber(f frame) int {
	n, is := asNumber(f.CheckAny(1))
	if base := f.integerOr(2, 10); base != 10 {
		digits := f.cText(1)
		if base < 2 || base > 36 {
			f.ArgError(2, "base out of range")
		}
		n, is = parseInteger(digits, base)
	}
	if !is {
		return f.results(lua.LNil)
	}
	return f.results(lua.LNumber(n))
}

func ipairs(f frame) int { return f.results(f.global(ipairsIterator), f.CheckTable(1), lua.LNumber(0)) }

func nextItem(f frame) int {
	index := lua.LNumber(f.integer(2) + 1)
	if v := f.CheckTable(1).RawGet(index); v != lua.LNil {
		return f.results(index, v)
	}
	return 0
}

func pairs(f frame) int { return f.results(f.global(pairsIterator), f.CheckTable(1), lua.LNil) }

func next(f frame) int {
	key, value := f.listable(1).Next(f.Get(2))
	if key == lua.LNil {
		return f.results(lua.LNil)
	}
	return f.results(key, value)
}

func rawEqual(f frame) int { return f.results(lua.LBool(f.CheckAny(1) == f.CheckAny(2))) }

func rawGet(f frame) int { return f.results(f.listable(1).RawGet(f.CheckAny(2))) }

func selectArguments(f frame) int {
	count := f.GetTop() - 1
	if s, _ := f.Get(1).(lua.LString); strings.HasPrefix(string(s), "#") {
		return f.results(lua.LNumber(count))
	}
	first := f.integer(1)
	if first < 0 {
		first += count + 1
	}
	if first < 1 {
		f.ArgError(1, "index out of range")
	}
	return max(count-first+1, 0) // they are already on top of the stack
}

func unpack(f frame) int {
	t, first := f.CheckTable(1), f.integerOr(2, 1)
	last := f.lastIndex(3, t)
	if last < first {
		return 0
	}
	if int64(last)-int64(first)+1+int64(f.GetTop()) > unpackMax {
		f.RaiseError("too many results to unpack")
	}
	for i := range last - first + 1 {
		f.Push(t.RawGet(lua.LNumber(first + i)))
	}
	return last - first + 1
}

// lastIndex returns an optional argument whose default is a table's length.
func (f frame) lastIndex(i int, t *lua.LTable) int {
	if f.has(i) {
		return f.integer(i)
	}
	return f.length(t)
}

func getMetatable(f frame) int {
	switch v := f.CheckAny(1).(type) {
	case lua.LString:
		f.refuse("the metatable of strings")
	case *lua.LTable:
		if !f.isLibrary(v) {
			return f.results(f.GetMetatable(v))
		}
	}
	return f.results(lua.LNil)
}

func setMetatable(f frame) int {
	t := f.CheckTable(1)
	metatable, isTable := f.CheckAny(2).(*lua.LTable)
	switch {
	case isTable:
		f.checkListable(metatable)
	case f.has(2):
		f.ArgError(2, "nil or table expected")
	}
	if f.isLibrary(t) {
		f.RaiseError(readOnlyMessage)
	}
	if f.GetMetaField(t, "__metatable") != lua.LNil {
		f.RaiseError("cannot change a protected metatable")
	}
	t.Metatable = f.Get(2)
	return f.results(t)
}
