package interpreter

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
)

const (
	// callsMax limits the call depth.
	callsMax = 200
	// stackSize is the initial size of a script's value stack, and stackMax is its limit.
	stackSize, stackStep, stackMax = 128, 1 << 10, 16 << 10
)

const readOnlyMessage = "Attempt to modify a readonly table"

// A run is one execution of a script, and holds everything that the script can change.
type run struct {
	*Interpreter
	lengths
	main      *lua.LState
	threads   []*lua.LState // one for each level of pcall so far
	protected int           // the current level
	call      Call
	failed    error // from call, or a refusal; it ends the script

	globals   *lua.LTable
	lazy      *lua.LTable // the metatable of the globals, the libraries and strings
	libraries []library   // the ones that the script has used
	null      *lua.LUserData
}

// A library is a read-only Lua table whose entries are created on first access.
type library struct {
	table *lua.LTable
	name  string // "" for the globals
}

func (i *Interpreter) newRun(call Call) *run {
	r := &run{Interpreter: i, call: call, main: lua.NewState(lua.Options{
		SkipOpenLibs: true, CallStackSize: callsMax, MinimizeStackMemory: true, RegistrySize: stackSize,
		RegistryGrowStep: stackStep, RegistryMaxSize: stackMax,
	})}
	r.lazy = r.main.CreateTable(0, 1)
	r.lazy.RawSetString("__index", r.newFunction(readLibrary))
	r.main.SetMetatable(lua.LString(""), r.lazy) // for s:rep(3)
	r.globals = r.newLibrary("")
	return r
}

func (r *run) newFunction(f function) *lua.LFunction {
	return r.main.NewFunction(func(l *lua.LState) int { return f(frame{r, l}) })
}

func (r *run) newLibrary(name string) *lua.LTable {
	t := r.main.CreateTable(0, 4) // the default is 32
	t.Metatable = r.lazy
	r.libraries = append(r.libraries, library{t, name})
	return t
}

func (r *run) isLibrary(t *lua.LTable) bool { return t.Metatable == r.lazy }

// readLibrary implements __index for the globals, the libraries and strings.
func readLibrary(f frame) int {
	t, isTable := f.Get(1).(*lua.LTable)
	if !isTable {
		return f.results(f.GetTable(f.global("string"), f.Get(2)))
	}
	name, isName := f.Get(2).(lua.LString)
	if !isName {
		return f.results(lua.LNil)
	}
	in := f.libraries[slices.IndexFunc(f.libraries, func(l library) bool { return l.table == t })]
	v := f.create(in.name, string(name))
	if v == lua.LNil && t == f.globals {
		f.RaiseError("Script attempted to access nonexistent global variable '%s'", string(name))
	}
	t.RawSetString(string(name), v)
	return f.results(v)
}

func (f frame) global(name string) lua.LValue { return f.GetField(f.globals, name) }

// create returns this run's copy of a library's entry, or nil if Redis has none either.
func (f frame) create(library, name string) lua.LValue {
	switch v := f.entries[library][name].(type) {
	case func(frame) int:
		return f.newFunction(v)
	case lua.LValue:
		return v
	case alias:
		return f.GetField(f.global(library), string(v))
	case subLibrary:
		return f.newLibrary(name)
	case jsonNull:
		return f.jsonNull()
	case unsupported:
		if library != "" {
			name = library + "." + name
		}
		f.refuse(name)
	}
	return lua.LNil
}

// jsonNull returns the value for JSON null, since a table cannot hold nil.
func (r *run) jsonNull() lua.LValue {
	if r.null == nil {
		r.null = r.main.NewUserData()
	}
	return r.null
}

func (r *run) list(args []string) *lua.LTable {
	t := r.main.CreateTable(len(args), 0)
	for _, arg := range args {
		t.Append(lua.LString(arg))
	}
	return t
}
