package web

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/transport/serving/service"
)

// orNewer adds the other explanation to the message for what might be a typo.
func orNewer(text string) string { return text + "; " + service.AdviceOlderNode }

// notUnderstood returns the error for a stream's line that a newer node might accept. Libraries
// write those lines, so a typo is unlikely.
func notUnderstood(text string) error { return newHTTPError(http.StatusNotImplemented, orNewer(text)) }

// isUnknownField reports whether a decoder's error is for an unknown field. It has no type.
func isUnknownField(err error) bool {
	return err != nil && strings.HasPrefix(err.Error(), "json: unknown field")
}

// explainJSON says why the struct to could not be decoded. decimals names its numbers that are
// written as strings.
func explainJSON(err error, to any, decimals string) string {
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err.Error()
	}
	field := wrong.Field[strings.LastIndexByte(wrong.Field, '.')+1:] // without the enclosing fields
	if isDecimal(to, field) {
		return decimals + ` must be decimal strings, such as "7"`
	}
	return fmt.Sprintf("field %s must be %s, not a %s", field, describeType(wrong.Type), wrong.Value)
}

// isDecimal reports whether a field of the struct to has the option ",string".
func isDecimal(to any, name string) bool {
	return slices.ContainsFunc(reflect.VisibleFields(reflect.TypeOf(to).Elem()), func(field reflect.StructField) bool {
		tag := strings.Split(field.Tag.Get("json"), ",")
		return tag[0] == name && slices.Contains(tag[1:], "string")
	})
}

// describeType says what JSON a field of a Go type takes.
func describeType(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return "a string in base64"
		}
		return "a list"
	case reflect.Struct:
		return "an object"
	case reflect.Uint32, reflect.Uint64:
		return fmt.Sprintf("a whole number from 0 to %d", uint64(1)<<t.Bits()-1)
	case reflect.Int, reflect.Int32, reflect.Int64:
		return fmt.Sprintf("a whole number up to %d", uint64(1)<<(t.Bits()-1)-1)
	default:
		return "a whole number"
	}
}
