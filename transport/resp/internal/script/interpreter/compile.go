package interpreter

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/parse"
)

// A Script is a compiled script. It is immutable.
type Script struct {
	sum   string // SHA-1 of the source in hexadecimal, for error messages
	proto *lua.FunctionProto
}

// Compile compiles a script.
func Compile(text, sum string) (*Script, error) {
	chunk, err := parse.Parse(strings.NewReader(text), "user_script")
	if err != nil {
		return nil, err
	}
	convertBounds(chunk)
	proto, err := lua.Compile(chunk, "user_script")
	if err != nil {
		return nil, err
	}
	proto.IsVarArg &^= lua.VarArgNeedsArg // skip the unused arg table
	return &Script{sum: sum, proto: proto}, nil
}
