package interpreter

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// depthMax limits the nesting of a script's reply. Package frame's limit is higher.
const depthMax = 30

// resp3Tags has the fields that make a table a RESP3 reply, with the type of their value.
var resp3Tags = map[string]lua.LValueType{
	"big_number":      lua.LTString,
	"double":          lua.LTNumber,
	"map":             lua.LTTable,
	"set":             lua.LTTable,
	"verbatim_string": lua.LTTable,
}

// toReply converts a script's return value. As in Redis, numbers are truncated to integers, and an
// array ends at its first nil. The error is a refusal.
func toReply(value lua.LValue, depth int) (reply any, err error) {
	switch v := value.(type) {
	case lua.LString:
		return string(v), nil
	case lua.LNumber:
		return int64(v), nil
	case lua.LBool:
		if v {
			return int64(1), nil
		}
	case *lua.LTable:
		return tableToReply(v, depth)
	}
	return nil, nil
}

func tableToReply(t *lua.LTable, depth int) (reply any, err error) {
	if text, is := t.RawGetString("err").(lua.LString); is {
		return data.Error(beforeZero(string(text))), nil
	}
	if text, is := t.RawGetString("ok").(lua.LString); is {
		return data.Status(beforeZero(string(text))), nil
	}
	for tag, kind := range resp3Tags {
		if t.RawGetString(tag).Type() == kind {
			return nil, refusal("replies with RESP3 types")
		}
	}
	if depth == depthMax {
		return nil, refusal("a reply nested this deeply")
	}
	all := []any{}
	for i := 1; t.RawGetInt(i) != lua.LNil; i++ {
		each, err := toReply(t.RawGetInt(i), depth+1)
		if err != nil {
			return nil, err
		}
		all = append(all, each)
	}
	return all, nil
}

// toLua converts a command's reply to a Lua value.
func (r *run) toLua(reply any) lua.LValue {
	switch v := data.InRESP2(reply).(type) {
	case int64:
		return lua.LNumber(v)
	case string:
		return lua.LString(v)
	case data.Status:
		return r.tagged("ok", string(v))
	case data.Error:
		t := r.tagged("err", string(v))
		t.RawSetString("ignore_error_stats_update", lua.LTrue) // scripts can see it in Redis, too
		return t
	case []any:
		t := r.main.CreateTable(len(v), 0)
		for _, each := range v {
			t.Append(r.toLua(each))
		}
		return t
	}
	return lua.LFalse
}
