package golden

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
)

// Fields prints a line for each JSON field of a document's type, with its path, its kind and its
// options. A sample would miss a new optional field.
func Fields(w io.Writer, name string, document any) {
	lines := fields(name, reflect.TypeOf(document), nil)
	slices.Sort(lines)
	for _, line := range lines {
		fmt.Fprintln(w, line)
	}
}

// FieldsExcept is like Fields, but omits each field whose path ends with one of the exceptions, and
// all that is inside it.
func FieldsExcept(w io.Writer, name string, document any, exceptions ...string) {
	var all strings.Builder
	Fields(&all, name, document)
	for line := range strings.Lines(all.String()) {
		path, _, _ := strings.Cut(line, " ")
		matches := func(end string) bool { return strings.Contains("."+path+".", "."+end+".") }
		if !slices.ContainsFunc(exceptions, matches) {
			fmt.Fprint(w, line)
		}
	}
}

// fields stops at a type that is among its own ancestors.
func fields(path string, t reflect.Type, ancestors []reflect.Type) (lines []string) {
	t = elementOf(t)
	if slices.Contains(ancestors, t) {
		return nil
	}
	ancestors = append(ancestors, t)
	for f := range t.Fields() {
		name, options, _ := strings.Cut(cmp.Or(f.Tag.Get("json"), f.Tag.Get("yaml")), ",")
		switch {
		case name == "-", !f.Anonymous && !f.IsExported():
		case name == "" && f.Anonymous:
			lines = append(lines, fields(path, f.Type, ancestors)...)
		default:
			own := path + "." + cmp.Or(name, f.Name)
			lines = append(lines, strings.TrimSpace(own+" "+kindOf(f.Type)+" "+options))
			if kindOf(elementOf(f.Type)) == "object" {
				lines = append(lines, fields(own, f.Type, ancestors)...)
			}
		}
	}
	return lines
}

// elementOf returns the type that is left without pointers, lists and maps.
func elementOf(t reflect.Type) reflect.Type {
	containers := []reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map}
	for slices.Contains(containers, t.Kind()) {
		t = t.Elem()
	}
	return t
}

func kindOf(t reflect.Type) string {
	switch kind := t.Kind(); {
	case t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return "text"
	case t.Implements(reflect.TypeFor[json.Marshaler]()):
		return "json"
	case kind == reflect.Pointer:
		return "*" + kindOf(t.Elem())
	case kind == reflect.Slice, kind == reflect.Array:
		return "[]" + kindOf(t.Elem())
	case kind == reflect.Map:
		return "map[" + kindOf(t.Key()) + "]" + kindOf(t.Elem())
	case kind == reflect.Struct:
		return "object"
	default:
		return kind.String()
	}
}
