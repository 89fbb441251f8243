package interpreter

import (
	"sort"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// This file has Lua's table library, which section 5.5 of the Lua 5.1 manual defines.

func item(t *lua.LTable, index int) lua.LValue { return t.RawGet(lua.LNumber(index)) }

func (f frame) setItem(t *lua.LTable, index int, v lua.LValue) { f.set(t, lua.LNumber(index), v) }

func tableGetn(f frame) int { return f.results(lua.LNumber(f.length(f.CheckTable(1)))) }

func tableMaxn(f frame) int {
	var highest lua.LNumber
	f.CheckTable(1).ForEach(func(key, _ lua.LValue) {
		if n, is := key.(lua.LNumber); is && n > highest {
			highest = n
		}
	})
	return f.results(highest)
}

func tableInsert(f frame) int {
	t := f.CheckTable(1)
	end := f.length(t) + 1
	at := end
	switch f.GetTop() {
	case 2:
	case 3:
		at = f.integer(2)
	default:
		f.RaiseError("wrong number of arguments to 'insert'")
	}
	for i := end; i > at; i-- {
		f.setItem(t, i, item(t, i-1))
	}
	f.setItem(t, at, f.Get(-1))
	return 0
}

func tableRemove(f frame) int {
	t := f.CheckTable(1)
	last := f.length(t)
	at := f.integerOr(2, last)
	if at < 1 || at > last {
		return 0
	}
	removed := item(t, at)
	for i := at; i < last; i++ {
		f.setItem(t, i, item(t, i+1))
	}
	f.setItem(t, last, lua.LNil)
	return f.results(removed)
}

func tableConcat(f frame) int {
	t, separator := f.CheckTable(1), ""
	if f.has(2) {
		separator = f.text(2)
	}
	var parts []string
	for i, last := f.integerOr(3, 1), f.lastIndex(4, t); i <= last; i++ {
		parts = append(parts, f.textOf(item(t, i), "item for 'concat'"))
	}
	return f.results(lua.LString(strings.Join(parts, separator)))
}

// tableSort keeps equal items in their order, which Lua leaves unspecified.
func tableSort(f frame) int {
	t := f.CheckTable(1)
	less := f.LessThan
	if f.has(2) {
		compare := f.CheckFunction(2)
		less = func(a, b lua.LValue) bool { return lua.LVAsBool(f.apply(compare, a, b)) }
	}
	items := make([]lua.LValue, f.length(t))
	for i := range items {
		items[i] = item(t, i+1)
	}
	// Lua compares its pivot with itself, so for a comparison such as a <= b, its result or its
	// error depends on its algorithm.
	if len(items) > 3 && less(items[0], items[0]) {
		f.refuse("sorting by a comparison that is true for equal items")
	}
	sort.SliceStable(items, func(i, j int) bool { return less(items[i], items[j]) })
	for i, v := range items {
		f.setItem(t, i+1, v)
	}
	return 0
}
