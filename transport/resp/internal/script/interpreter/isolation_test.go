package interpreter

import (
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	lua "github.com/yuin/gopher-lua"
)

// No mutable value is reachable from two scripts, so it does not matter what a script can change.
func TestNothingIsShared(t *testing.T) {
	i := New()
	s, err := Compile("local f = 0 for i = '1', 3 do f = f + i end return f", "sum")
	require.NoError(t, err)
	reachable := func() map[any]string {
		r := i.begin(s, []string{"k"}, []string{"a"}, func([]string) (any, error) { return nil, nil })
		for name := range i.natives { // as if the script had used them all
			r.use(name)
		}
		for _, name := range []string{"redis.call", "redis.pcall", "redis.sha1hex", "cjson.encode", "cjson.decode",
			"cjson.null"} {
			r.use(name)
		}
		require.NoError(t, r.lua.PCall(0, 1, nil))
		found := make(map[any]string)
		walk(found, reflect.ValueOf(r.lua), "state")
		walk(found, reflect.ValueOf(r.tables), "tables")
		return found
	}
	first, second := reachable(), reachable()
	if len(first) < 50 {
		t.Fatalf("only %d values were found", len(first))
	}
	for value, path := range first {
		if second[value] != "" {
			t.Errorf("%T is shared: %s, %s", value, path, second[value])
		}
	}
}

// use reads a library function as a script would.
func (r *run) use(name string) {
	library, function, inLibrary := strings.Cut(name, ".")
	if !inLibrary {
		r.entry(0, name)
		return
	}
	r.entry(0, library)
	for at := range r.tables {
		if r.tables[at].library == library {
			r.entry(at, function)
		}
	}
}

// walk finds all reachable mutable Lua values.
func walk(found map[any]string, v reflect.Value, path string) {
	switch v.Kind() {
	case reflect.Interface:
		if !v.IsNil() {
			walk(found, v.Elem(), path)
		}
	case reflect.Pointer:
		// Lua's nil and compiled code are immutable
		if v.IsNil() || v.Type().Elem().Size() == 0 || v.Type() == reflect.TypeFor[*lua.FunctionProto]() {
			return
		}
		key := [2]any{v.Type(), v.Pointer()}
		if found[key] == "" {
			found[key] = path
			walk(found, v.Elem(), path)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			walk(found, v.Field(i), path+"."+v.Type().Field(i).Name)
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			walk(found, v.Index(i), path+"[]")
		}
	case reflect.Map:
		for entries := v.MapRange(); entries.Next(); {
			walk(found, entries.Key(), path+"{}")
			walk(found, entries.Value(), path+"{}")
		}
	default: // nothing to descend into
	}
}
