package interpreter

import (
	"crypto/sha1"
	"encoding/hex"

	lua "github.com/yuin/gopher-lua"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// redis returns an entry of the redis library, or nil if there is none.
func (r *run) redis(name string) lua.LValue {
	var f lua.LGFunction
	switch name {
	case "call":
		f = func(l *lua.LState) int { return r.redisCall(l, true) }
	case "pcall":
		f = func(l *lua.LState) int { return r.redisCall(l, false) }
	case "error_reply":
		f = func(l *lua.LState) int { l.Push(failure(l, l.CheckString(1))); return 1 }
	case "status_reply":
		f = func(l *lua.LState) int { l.Push(r.toLua(data.Status(l.CheckString(1)))); return 1 }
	case "sha1hex":
		f = func(l *lua.LState) int {
			sum := sha1.Sum([]byte(l.CheckString(1)))
			l.Push(lua.LString(hex.EncodeToString(sum[:])))
			return 1
		}
	case "log", "set_repl", "setresp":
		f = func(*lua.LState) int { return 0 }
	case "replicate_commands":
		f = func(l *lua.LState) int { l.Push(lua.LTrue); return 1 }
	case "LOG_DEBUG":
		return lua.LNumber(0)
	case "LOG_VERBOSE":
		return lua.LNumber(1)
	case "LOG_NOTICE":
		return lua.LNumber(2)
	case "LOG_WARNING":
		return lua.LNumber(3)
	default:
		return nil
	}
	return r.lua.NewFunction(f)
}

// redisCall implements redis.call and redis.pcall.
func (r *run) redisCall(l *lua.LState, throws bool) int {
	if r.failed != nil { // the script caught the earlier error
		l.RaiseError("%s", r.failed.Error())
	}
	args, reply := toArgs(l)
	if reply == nil {
		reply, r.failed = r.call(args)
		if r.failed != nil {
			l.RaiseError("%s", r.failed.Error())
		}
	}
	v := r.toLua(reply)
	if _, failed := reply.(data.Error); failed && throws {
		l.Error(v, 1)
	}
	l.Push(v)
	return 1
}
