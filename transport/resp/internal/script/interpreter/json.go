package interpreter

import (
	"encoding/json"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// json returns an entry of the cjson library. Some lock clients store a JSON object in a key.
func (r *run) json(name string) lua.LValue {
	switch name {
	case "decode":
		return r.lua.NewFunction(func(l *lua.LState) int {
			var v any
			if err := json.Unmarshal([]byte(l.CheckString(1)), &v); err != nil {
				l.RaiseError("Expected value but found invalid token: %s", err.Error())
			}
			l.Push(r.fromJSON(v))
			return 1
		})
	case "encode":
		return r.lua.NewFunction(func(l *lua.LState) int {
			var b strings.Builder
			e := json.NewEncoder(&b)
			e.SetEscapeHTML(false)
			if err := e.Encode(r.toJSON(l.CheckAny(1), 0)); err != nil {
				l.RaiseError("Cannot serialise: %s", err.Error())
			}
			l.Push(lua.LString(strings.ReplaceAll(strings.TrimSuffix(b.String(), "\n"), "/", `\/`)))
			return 1
		})
	case "null":
		return r.jsonNull()
	}
	return nil
}

// jsonNull returns the value for JSON null, since a table cannot hold nil.
func (r *run) jsonNull() lua.LValue {
	if r.null == nil {
		r.null = r.lua.NewUserData()
	}
	return r.null
}

func (r *run) fromJSON(v any) lua.LValue {
	switch v := v.(type) {
	case bool:
		return lua.LBool(v)
	case float64:
		return lua.LNumber(v)
	case string:
		return lua.LString(v)
	case []any:
		t := r.lua.CreateTable(len(v), 0)
		for _, each := range v {
			t.Append(r.fromJSON(each))
		}
		return t
	case map[string]any:
		t := r.lua.CreateTable(0, len(v))
		for name, each := range v {
			t.RawSetString(name, r.fromJSON(each))
		}
		return t
	}
	return r.jsonNull()
}

func (r *run) toJSON(v lua.LValue, depth int) any {
	switch v := v.(type) {
	case lua.LBool:
		return bool(v)
	case lua.LNumber:
		return json.Number(number(v))
	case lua.LString:
		return string(v)
	case *lua.LTable:
		if depth == depthMax*4 {
			r.lua.RaiseError("Cannot serialise, excessive depth (%d)", depth)
		}
		if n := v.Len(); n > 0 {
			all := make([]any, n)
			for i := range all {
				all[i] = r.toJSON(v.RawGetInt(i+1), depth+1)
			}
			return all
		}
		all := make(map[string]any)
		v.ForEach(func(name, each lua.LValue) { all[name.String()] = r.toJSON(each, depth+1) })
		return all
	case *lua.LUserData:
		return nil // the only userdata is null
	}
	r.lua.RaiseError("Cannot serialise %s: type not supported", v.Type().String())
	return nil
}
