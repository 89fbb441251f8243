package web

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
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

// explainJSON says why data could not be decoded into the struct to. decimals names its numbers
// that are written as strings.
func explainJSON(err error, data []byte, to any, decimals string) string {
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		field := wrong.Field[strings.LastIndexByte(wrong.Field, '.')+1:] // without embedded types
		return fmt.Sprintf("field %s must be %s, not a %s", field, describeType(wrong.Type), wrong.Value)
	}
	if hasBadDecimal(data, to) {
		return decimals + ` must be decimal strings, such as "7"`
	}
	return err.Error()
}

// hasBadDecimal reports whether data is wrong for a field of the struct to that has the option
// ",string". The decoder's error for that has no type, so it decodes those fields alone.
//
// A type with UnmarshalText could return a typed error, but that stops the decoder, and the
// response would lack a request ID that comes later in the line.
func hasBadDecimal(data []byte, to any) bool {
	var decimals []reflect.StructField
	for _, field := range reflect.VisibleFields(reflect.TypeOf(to).Elem()) {
		if strings.Contains(field.Tag.Get("json"), ",string") {
			decimals = append(decimals, field)
		}
	}
	onlyDecimals := reflect.New(reflect.StructOf(decimals)).Interface()
	return json.Valid(data) && json.Unmarshal(data, onlyDecimals) != nil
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
