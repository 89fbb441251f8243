package interpreter

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
)

const (
	// callsMax limits the call depth.
	callsMax = 200
	// stackSize is the initial size of a script's value stack. stackMax is its limit, which also
	// bounds unpack.
	stackSize, stackStep, stackMax = 128, 1 << 10, 16 << 10
)

// A run is one execution of a script, and holds everything that the script can change.
type run struct {
	*Interpreter
	lua      *lua.LState
	call     Call
	failed   error       // from call; no command executes after it
	readOnly *lua.LTable // the metatable of the tables below
	tables   []table     // the globals, and the libraries that the script has used
	null     *lua.LUserData
}

// A table is a read-only Lua table whose entries are created on first access.
type table struct {
	proxy   *lua.LTable // what the script sees: empty except for KEYS and ARGV
	library string      // "" for the globals
	entries []entry
}

type entry struct {
	name  string
	value lua.LValue
}

func (i *Interpreter) newRun(call Call) *run {
	r := &run{Interpreter: i, call: call, lua: lua.NewState(lua.Options{
		SkipOpenLibs: true, CallStackSize: callsMax, MinimizeStackMemory: true, RegistrySize: stackSize,
		RegistryGrowStep: stackStep, RegistryMaxSize: stackMax,
	})}
	l := r.lua
	r.readOnly = l.CreateTable(0, 3)
	r.readOnly.RawSetString("__index", l.NewFunction(r.read))
	r.readOnly.RawSetString("__newindex", l.NewFunction(func(l *lua.LState) int {
		l.RaiseError("Attempt to modify a readonly table")
		return 0
	}))
	r.readOnly.RawSetString("__metatable", lua.LFalse)
	l.SetMetatable(lua.LString(""), r.readOnly) // for s:rep(3)
	return r
}

// newProxy returns a new table that exposes a library, with room for entries of its own. The
// default is 32.
func (r *run) newProxy(library string, entries int) *lua.LTable {
	t := r.lua.CreateTable(0, entries)
	r.lua.SetMetatable(t, r.readOnly)
	r.tables = append(r.tables, table{proxy: t, library: library})
	return t
}

// read implements __index, which runs on every use of a global or a library function.
func (r *run) read(l *lua.LState) int {
	proxy, is := l.Get(1).(*lua.LTable)
	if !is { // a string, whose methods come from the string library
		proxy = r.entry(0, lua.StringLibName).(*lua.LTable)
	}
	name, isName := l.Get(2).(lua.LString)
	at := slices.IndexFunc(r.tables, func(t table) bool { return t.proxy == proxy })
	if !isName || at < 0 {
		l.Push(lua.LNil)
		return 1
	}
	v := r.entry(at, string(name))
	if v == nil {
		if r.tables[at].library == "" {
			l.RaiseError("Script attempted to access nonexistent global variable '%s'", string(name))
		}
		v = lua.LNil
	}
	l.Push(v)
	return 1
}

// entry returns a table's entry, creating it on first use, or nil if there is none.
func (r *run) entry(at int, name string) lua.LValue {
	t := &r.tables[at]
	for i := range t.entries {
		if t.entries[i].name == name {
			return t.entries[i].value
		}
	}
	var v lua.LValue
	switch _, library := offered[name]; {
	case t.library == "redis":
		v = r.redis(name)
	case t.library == "cjson":
		v = r.json(name)
	case t.library != "":
		v = r.own(r.natives[t.library+"."+name])
	case name == boundFunction:
		v = r.lua.NewFunction(r.bound)
	case library && name != "", name == "redis", name == "cjson":
		v = r.newProxy(name, 0) // can reallocate r.tables
	default:
		v = r.own(r.natives[name])
	}
	if v != nil {
		t = &r.tables[at]
		t.entries = append(t.entries, entry{name, v})
	}
	return v
}

func (r *run) list(args []string) *lua.LTable {
	t := r.lua.CreateTable(len(args), 0)
	for _, arg := range args {
		t.Append(lua.LString(arg))
	}
	return t
}
