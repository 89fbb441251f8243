package interpreter

import (
	"math"

	lua "github.com/yuin/gopher-lua"
)

// In Lua, the length of a table with holes depends on the size of its internal array, and so on
// its whole history. lockd knows that size only for a table that has not outgrown its constructor,
// as in unpack({a, nil, b}). It refuses to measure any other table with holes.

const (
	// exactArrayMax is the most items for which Lua's constructor does not round up the size.
	exactArrayMax = 16
	// rememberedMax limits each of the maps below, which keep their tables from being collected.
	rememberedMax = 1024
	// shortMax is the longest list that is searched for holes every time.
	shortMax = 32
)

// lengths is what a run knows about its tables' lengths.
type lengths struct {
	arrays map[*lua.LTable]int // the size of Lua's internal array
	dense  map[*lua.LTable]int // there is no hole up to this index, so appending takes constant time
}

func remember(m *map[*lua.LTable]int, t *lua.LTable, n int) {
	if *m == nil || len(*m) == rememberedMax {
		*m = make(map[*lua.LTable]int)
	}
	(*m)[t] = n
}

// constructed records the number of items in a table's constructor.
func (l *lengths) constructed(t *lua.LTable, items int) {
	if items > 1 {
		remember(&l.arrays, t, items)
	}
}

// set is the only way to change a table that a script has seen. It ignores metamethods.
func (f frame) set(t *lua.LTable, key, value lua.LValue) {
	if f.isLibrary(t) {
		f.RaiseError(readOnlyMessage)
	}
	n, _ := key.(lua.LNumber)
	if n == 0 && math.Signbit(float64(n)) && t.RawGet(key) == lua.LNil {
		f.refuse("-0 as a new key") // in Lua, it would be 0 if t[0] has ever been assigned
	}
	index := int(n)
	if lua.LNumber(index) != n {
		index = 0
	}
	if (index < 1 || index > f.arrays[t]) && t.RawGet(key) == lua.LNil {
		delete(f.arrays, t) // Lua might resize the array
	}
	if value == lua.LNil && index >= 1 && index <= f.dense[t] {
		f.dense[t] = index - 1
	}
	f.RawSet(t, key, value)
}

// length returns #t.
func (f frame) length(t *lua.LTable) int {
	last := t.Len() // the highest index
	dense := f.dense[t]
	for dense < last && t.RawGetInt(dense+1) != lua.LNil {
		dense++
	}
	if dense > shortMax {
		remember(&f.dense, t, dense)
	}
	size := f.arrays[t]
	switch {
	case dense == last:
		return last
	case size < last:
		f.refuse("the length of a table with holes")
	case size == last:
		return last
	}
	present, absent := 0, size // Lua searches its array by bisection
	for absent-present > 1 {
		if middle := (present + absent) / 2; t.RawGetInt(middle) == lua.LNil {
			absent = middle
		} else {
			present = middle
		}
	}
	return present
}
