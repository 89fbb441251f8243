package interpreter

import (
	"errors"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// protectedMax limits the nesting of pcall and xpcall.
const protectedMax = 32

func assert(f frame) int {
	if lua.LVAsBool(f.CheckAny(1)) {
		return f.GetTop()
	}
	message := "assertion failed!"
	if f.has(2) {
		message = f.cText(2)
	}
	f.Error(lua.LString(f.location(1)+message), 0)
	return 0
}

// raise implements error.
func raise(f frame) int {
	thrown, level := f.Get(1), f.integerOr(2, 1)
	if lua.LVCanConvToString(thrown) && level > 0 {
		thrown = lua.LString(f.location(level) + f.text(1))
	}
	f.Error(thrown, 0)
	return 0
}

// location returns the prefix of an error that a caller at this level has caused. It is empty
// unless that caller is a Lua function.
func (f frame) location(level int) string {
	if where := f.Where(level); strings.HasPrefix(where, chunkName) {
		return where + " "
	}
	return ""
}

func pcall(f frame) int {
	f.CheckAny(1)
	thrown, failed := f.protect()
	if !failed {
		return f.GetTop()
	}
	t, isTable := thrown.(*lua.LTable)
	if !isTable {
		return f.results(lua.LFalse, thrown)
	}
	// Redis 7 throws tables where older versions threw strings, and its pcall hides that.
	message := f.GetField(t, "err")
	if lua.LVCanConvToString(message) {
		return f.results(lua.LFalse, message)
	}
	return f.results(lua.LFalse, t, message)
}

// xpcall calls its handler after the stack has unwound. Without a debug library, scripts cannot
// tell.
func xpcall(f frame) int {
	handler := f.CheckAny(2)
	f.SetTop(1)
	thrown, failed := f.protect()
	if !failed {
		return f.GetTop()
	}
	if handler.Type() == lua.LTFunction {
		f.results(handler, thrown)
		_, failed = f.protect()
	}
	if failed { // Lua would pass the handler its own error, until the stack is full
		f.refuse("an error handler that fails")
	}
	return f.results(lua.LFalse, f.Get(2))
}

// protect calls the function at the bottom of the stack with the values above it. It replaces them
// with true and the results, or with nothing after an error.
//
// The call runs in a thread of its own. On an error, gopher-lua detaches every closure from its
// thread's local variables, which is right only for the functions that the error ends.
func (f frame) protect() (thrown lua.LValue, failed bool) {
	if f.protected == protectedMax {
		f.refuse("calls nested this deeply")
	}
	if f.protected == len(f.threads) {
		thread, _ := f.NewThread()
		f.threads = append(f.threads, thread)
	}
	thread := f.threads[f.protected]
	f.XMoveTo(thread, f.GetTop())
	f.protected++
	thrown, failed = f.caught(thread.PCall(thread.GetTop()-1, lua.MultRet, nil))
	f.protected--
	//fault:lua-catches-refusal false
	if f.failed != nil {
		f.abort(f.failed)
	}
	if !failed {
		f.Push(lua.LTrue)
		thread.XMoveTo(f.LState, thread.GetTop())
	}
	return thrown, failed
}

// caught returns the value that a script has thrown. If it has only reached one of gopher-lua's
// limits, which are lower than Lua's, the run is refused.
func (r *run) caught(err error) (thrown lua.LValue, failed bool) {
	var reason *lua.ApiError
	if !errors.As(err, &reason) {
		return lua.LNil, false
	}
	message, _ := reason.Object.(lua.LString)
	isLimit := reason.Type == lua.ApiErrorPanic || strings.HasSuffix(string(message), "registry overflow")
	if isLimit && r.failed == nil {
		r.failed = refusal("calls nested this deeply, or this many values at once")
	}
	return reason.Object, true
}
