package interpreter

import (
	"fmt"

	lua "github.com/yuin/gopher-lua"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// A Call executes a script's redis.call. An error aborts the script, which cannot catch it.
type Call func(args []string) (reply any, err error)

// Run runs a script. The reply is as for data.Tx.Run. Any error comes from call or is a refusal,
// and means that the script's changes are incomplete and must be discarded.
func (i *Interpreter) Run(s *Script, keys, arguments []string, call Call) (reply any, err error) {
	r := i.begin(s, keys, arguments, call)
	thrown, failed := r.caught(r.main.PCall(0, 1, nil))
	switch {
	case r.failed != nil:
		return nil, r.failed
	case failed:
		return s.uncaught(thrown), nil
	}
	return toReply(r.main.Get(-1), 0)
}

// begin returns a run that is ready to call the script.
func (i *Interpreter) begin(s *Script, keys, arguments []string, call Call) *run {
	r := i.newRun(call)
	r.globals.RawSetString("KEYS", r.list(keys))
	r.globals.RawSetString("ARGV", r.list(arguments))
	f := r.main.NewFunctionFromProto(s.proto)
	f.Env = r.globals
	r.main.Push(f)
	return r
}

// uncaught returns the reply for an error that ends a script.
func (s *Script) uncaught(thrown lua.LValue) data.Error {
	text := "ERR " + thrown.String()
	if t, is := thrown.(*lua.LTable); is {
		text = "ERR unknown error"
		if message := t.RawGetString("err"); lua.LVCanConvToString(message) {
			text = message.String()
		}
	}

	return data.Error(fmt.Sprintf("%s script: %s, on @%s.", beforeZero(text), s.sum, chunkName))
}
