package interpreter

import (
	"errors"
	"fmt"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// A Call executes a script's redis.call. An error other than data.Error aborts the script, even if
// the script catches it.
type Call func(args []string) (reply any, err error)

// Run runs a script. The reply is as for data.Tx.Run. Any error comes from call, and means that the
// script's changes are incomplete and must be discarded.
func (i *Interpreter) Run(s *Script, keys, arguments []string, call Call) (reply any, err error) {
	r := i.begin(s, keys, arguments, call)
	thrown := r.lua.PCall(0, 1, nil)
	switch {
	case r.failed != nil:
		return nil, r.failed
	case thrown != nil:
		return s.thrown(thrown), nil
	}
	return toReply(r.lua.Get(-1), 0), nil
}

// begin returns a run that is ready to call the script.
func (i *Interpreter) begin(s *Script, keys, arguments []string, call Call) *run {
	r := i.newRun(call)
	globals := r.newProxy("", 2)
	globals.RawSetString("KEYS", r.list(keys))
	globals.RawSetString("ARGV", r.list(arguments))
	f := r.lua.NewFunctionFromProto(s.proto)
	f.Env = globals
	r.lua.Push(f)
	return r
}

// thrown returns the reply for an uncaught error.
func (s *Script) thrown(err error) data.Error {
	at := new(lua.ApiError)
	if !errors.As(err, &at) {
		return data.Error("ERR " + err.Error())
	}
	text := at.Object.String()
	if t, is := at.Object.(*lua.LTable); is {
		text = t.RawGetString("err").String()
	} else {
		text = "ERR " + text
	}
	return data.Error(fmt.Sprintf("%s script: %s, on @user_script.", strings.TrimSuffix(text, "."), s.sum))
}

// toArgs converts the arguments of redis.call, which must be strings or numbers. If they are
// invalid, it returns an error reply.
func toArgs(l *lua.LState) (args []string, wrong any) {
	if l.GetTop() == 0 {
		return nil, data.Error("ERR Please specify at least one argument for this redis.call()")
	}
	args = make([]string, l.GetTop())
	for i := range args {
		switch v := l.Get(i + 1).(type) {
		case lua.LString:
			args[i] = string(v)
		case lua.LNumber:
			args[i] = number(v)
		default:
			return nil, data.Error("ERR Lua redis lib command arguments must be strings or integers")
		}
	}
	return args, nil
}
