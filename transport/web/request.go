package web

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/service"
)

const (
	headerSecret = "Lockd-Session-Secret"
	headerKey    = "Idempotency-Key"
)

// readBody reads the request body, whose size the caller has already limited.
func readBody(r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(r.Body)
	if large, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, newHTTPError(http.StatusRequestEntityTooLarge, fmt.Sprintf("the body exceeds %d bytes", large.Limit))
	}
	if errors.Is(err, backend.ErrOverloaded) {
		return nil, err
	}
	if err != nil {
		return nil, invalid("cannot read the body: " + err.Error())
	}
	return body, nil
}

// decode reads the JSON body into the struct to, and rejects unknown fields. An empty body leaves
// all fields at their defaults.
func decode(r *http.Request, to any) error {
	body, err := readBody(r)
	if err != nil || len(bytes.TrimSpace(body)) == 0 {
		return err
	}
	if err := checkFields(body); err != nil {
		return invalid("invalid body: " + err.Error())
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	switch err := d.Decode(to); {
	case isUnknownField(err):
		return invalid(orNewer("invalid body: " + err.Error()))
	case err != nil:
		return invalid("invalid body: " + explainJSON(err, to, `IDs, tokens and "seen"`))
	}
	return nil
}

// checkFields requires a single JSON object in which each field occurs once, is lowercase, and has
// a value. The decoder alone would accept Session for session, null values, and duplicate fields.
// With {"session":null}, a script with an unset variable would get a lock outside its session.
func checkFields(body []byte) error {
	d := json.NewDecoder(bytes.NewReader(body))
	if first, err := d.Token(); err != nil || first != json.Delim('{') {
		return errors.Join(errors.New("a JSON object is required"), err)
	}
	seen := map[string]bool{}
	for d.More() {
		field, err := d.Token()
		if err != nil {
			return err
		}
		name, _ := field.(string)
		value, err := d.Token()
		switch _, nested := value.(json.Delim); {
		case err != nil:
			return err
		case strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_") != "":
			return fmt.Errorf("unknown field %s", usertext.Quote(name))
		case seen[name]:
			return fmt.Errorf("field %s occurs twice", name)
		case value == nil || nested:
			return fmt.Errorf("field %s must be a string or a number: omit it if it has no value", name)
		}
		seen[name] = true
	}
	if _, err := d.Token(); err != nil { // the closing brace
		return err
	}
	if _, more := d.Token(); more != io.EOF {
		return errors.New("unexpected data after the JSON object")
	}
	return nil
}

// milliseconds converts millis to a duration. If it is outside [0, most], the error message is
// must.
func milliseconds(millis int64, most time.Duration, must string) (time.Duration, error) {
	if millis < 0 || millis > int64(most/time.Millisecond) {
		return 0, invalid(must)
	}
	return time.Duration(millis) * time.Millisecond, nil
}

// parseID parses a decimal session or grant ID. It returns false if the ID is 0 or malformed.
func parseID(text string) (uint64, bool) {
	n, err := strconv.ParseUint(text, 10, 64)
	return n, err == nil && n > 0
}

// parseOptionalID is like parseID, but returns 0 for a field that is absent.
func parseOptionalID(text *string) (uint64, bool) {
	if text == nil {
		return 0, true
	}
	return parseID(*text)
}

// readSecret reads the session secret from its header. given is false if the header is absent.
func readSecret(r *http.Request) (secret api.Secret, given bool, err error) {
	text := r.Header.Get(headerSecret)
	if text == "" {
		return secret, false, nil
	}
	raw, err := hex.DecodeString(text)
	if err != nil || len(raw) != len(secret) { // never echo text: it may be a secret
		return secret, true, invalid(fmt.Sprintf("%s must be %d bytes in hexadecimal", headerSecret, len(secret)))
	}
	return api.Secret(raw), true, nil
}

// idempotencyNonce derives a nonce from the Idempotency-Key, its use and the client's identity, so
// that keys do not collide across uses or clients. It returns zero if the request has no key.
func idempotencyNonce(r *http.Request, use ...string) (api.Nonce, error) {
	key := r.Header.Get(headerKey)
	switch {
	case key == "":
		return api.Nonce{}, nil
	case len(key) > keySizeMax:
		return api.Nonce{}, invalid(fmt.Sprintf("%s: at most %d bytes", headerKey, keySizeMax))
	}
	if who := access.From(r.Context()).Identity(); who != "" {
		use = append(use, who)
	}
	return hashNonce(append(use, key)...).Remembered(), nil
}

// hashNonce derives a nonce from a list of strings.
func hashNonce(parts ...string) api.Nonce {
	h := sha256.New()
	for _, part := range parts {
		fmt.Fprintf(h, "%d:%s", len(part), part)
	}
	sum := h.Sum(nil)
	return api.Nonce{Hi: binary.LittleEndian.Uint64(sum), Lo: binary.LittleEndian.Uint64(sum[8:])}
}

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
