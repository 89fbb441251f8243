package interpreter

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// An Interpreter runs scripts.
type Interpreter struct {
	// natives holds the libraries' functions and constants by "library.name", or by name for
	// globals. Runs get copies.
	natives map[string]lua.LValue
}

// offered lists the functions available to scripts: Redis's set, minus any that use a clock or a
// file, or load code.
var offered = map[string]string{
	lua.BaseLibName: "_VERSION assert error getmetatable ipairs next pairs pcall rawequal rawget select setmetatable " +
		"tonumber tostring type unpack xpcall",
	lua.StringLibName: "byte char find format gmatch gsub len lower match rep reverse sub upper",
	lua.TabLibName:    "concat getn insert maxn remove sort",
	lua.MathLibName: "abs acos asin atan atan2 ceil cos cosh deg exp floor fmod frexp huge ldexp log log10 max min " +
		"mod modf pi pow rad sin sinh sqrt tan tanh",
}

// New returns an interpreter.
func New() *Interpreter {
	l := lua.NewState(lua.Options{SkipOpenLibs: true}) // never runs a script
	natives := make(map[string]lua.LValue)
	for library, open := range map[string]lua.LGFunction{
		lua.BaseLibName: lua.OpenBase, lua.StringLibName: lua.OpenString, lua.TabLibName: lua.OpenTable,
		lua.MathLibName: lua.OpenMath,
	} {
		l.Push(l.NewFunction(open))
		l.Push(lua.LString(library))
		l.Call(1, 1)
		table, prefix := l.CheckTable(-1), ""
		if library != lua.BaseLibName {
			prefix = library + "."
		}
		for _, name := range strings.Fields(offered[library]) {
			natives[prefix+name] = table.RawGetString(name)
		}
		l.Pop(1)
	}
	return &Interpreter{natives: natives}
}

// own returns a copy of a native value for this run.
func (r *run) own(v lua.LValue) lua.LValue {
	f, is := v.(*lua.LFunction)
	if !is {
		return v // a constant
	}
	captured := make([]lua.LValue, len(f.Upvalues))
	for i, u := range f.Upvalues {
		captured[i] = r.own(u.Value())
	}
	return r.lua.NewClosure(f.GFunction, captured...)
}
