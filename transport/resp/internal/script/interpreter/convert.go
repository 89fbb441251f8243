package interpreter

import (
	"math"
	"strconv"

	lua "github.com/yuin/gopher-lua"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// depthMax limits the nesting of a script's reply.
const depthMax = 8

// number formats a Lua number as a command argument.
func number(n lua.LNumber) string {
	if f := float64(n); f == math.Trunc(f) && math.Abs(f) < 1<<63 {
		return strconv.FormatInt(int64(f), 10)
	}
	return strconv.FormatFloat(float64(n), 'g', 17, 64)
}

// toReply converts a script's return value. As in Redis, numbers are truncated to integers, and an
// array ends at its first nil.
func toReply(v lua.LValue, depth int) any {
	switch v := v.(type) {
	case lua.LString:
		return string(v)
	case lua.LNumber:
		return int64(v)
	case lua.LBool:
		if v {
			return int64(1)
		}
	case *lua.LTable:
		if text, is := v.RawGetString("err").(lua.LString); is {
			return data.Error(text)
		}
		if text, is := v.RawGetString("ok").(lua.LString); is {
			return data.Status(text)
		}
		if depth == depthMax {
			return data.Error("ERR reached lua stack limit")
		}
		all := []any{}
		for i := 1; v.RawGetInt(i) != lua.LNil; i++ {
			all = append(all, toReply(v.RawGetInt(i), depth+1))
		}
		return all
	}
	return nil
}

// toLua converts a command's reply to a Lua value.
func (r *run) toLua(reply any) lua.LValue {
	l := r.lua
	switch v := data.InRESP2(reply).(type) {
	case int64:
		return lua.LNumber(v)
	case string:
		return lua.LString(v)
	case data.Status:
		t := l.CreateTable(0, 1)
		t.RawSetString("ok", lua.LString(v))
		return t
	case data.Error:
		return failure(l, string(v))
	case []any:
		t := l.CreateTable(len(v), 0)
		for _, each := range v {
			t.Append(r.toLua(each))
		}
		return t
	}
	return lua.LFalse
}

// failure returns the Lua table for an error reply.
func failure(l *lua.LState, text string) *lua.LTable {
	t := l.CreateTable(0, 1)
	t.RawSetString("err", lua.LString(text))
	return t
}
