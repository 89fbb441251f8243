package interpreter

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
	lua "github.com/yuin/gopher-lua"
)

// No mutable value is reachable from two scripts, so it does not matter what a script can change.
func TestNothingIsShared(t *testing.T) {
	i := New()
	s, err := Compile("local f = 0 for i = '1', 3 do f = f + i end return pcall(type, f)", "sum")
	require.NoError(t, err)
	reachable := func() map[any]string {
		r := i.begin(s, []string{"k"}, []string{"a"}, func([]string) (any, error) { return nil, nil })
		require.NoError(t, r.main.PCall(0, 1, nil))
		f := frame{r, r.main}
		for library, entries := range i.entries { // as if the script had used them all
			in := lua.LValue(r.globals)
			if library != "" {
				in = f.global(library)
			}
			for name, entry := range entries {
				if _, isRefused := entry.(unsupported); !isRefused {
					f.GetField(in, name)
				}
			}
		}
		found := make(map[any]string)
		walk(found, reflect.ValueOf(r.main), "state")
		walk(found, reflect.ValueOf(r.threads), "threads")
		walk(found, reflect.ValueOf(r.libraries), "libraries")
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
