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
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/transport/access"
)

const (
	headerSecret = "Lockd-Session-Secret"
	headerKey    = "Idempotency-Key"
)

// bodyOf reads the body, whose size is limited already.
func bodyOf(r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(r.Body)
	if large, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, refuse(http.StatusRequestEntityTooLarge, fmt.Sprintf("the body has more than %d bytes", large.Limit))
	}
	if err != nil {
		return nil, invalid("cannot read the body: " + err.Error())
	}
	return body, nil
}

// decode reads the JSON body into the struct to and refuses unknown fields. An empty body leaves all fields at their defaults.
func decode(r *http.Request, to any) error {
	body, err := bodyOf(r)
	if err != nil || len(bytes.TrimSpace(body)) == 0 {
		return err
	}
	if err = checkFields(body); err == nil {
		d := json.NewDecoder(bytes.NewReader(body))
		d.DisallowUnknownFields()
		err = d.Decode(to)
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		kind := "a whole number"
		if wrong.Type.Kind() == reflect.String {
			kind = "a string"
		}
		err = fmt.Errorf("field %s must be %s, not a %s", wrong.Field, kind, wrong.Value)
	}
	if err != nil {
		return invalid("invalid body: " + err.Error())
	}
	return nil
}

// checkFields returns an error unless the body is one JSON object in which each field occurs once,
// is spelt exactly, and has a value. The decoder alone would accept Session for session, null for
// no value, and the last of two fields. With {"session":null}, a script whose variable is empty
// would get a lock that does not belong to its session.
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
			return fmt.Errorf("unknown field %q", name)
		case seen[name]:
			return fmt.Errorf("field %s occurs twice", name)
		case value == nil || nested:
			return fmt.Errorf("field %s must be a string or a number: leave it out if it has no value", name)
		}
		seen[name] = true
	}
	if _, err := d.Token(); err != nil { // the closing brace
		return err
	}
	if _, more := d.Token(); more != io.EOF {
		return errors.New("there is data after the JSON object")
	}
	return nil
}

// milliseconds converts millis to a duration. If millis is less than 0 or more than most, the error says what it must be.
func milliseconds(millis int64, most time.Duration, must string) (time.Duration, error) {
	if millis < 0 || millis > int64(most/time.Millisecond) {
		return 0, invalid(must)
	}
	return time.Duration(millis) * time.Millisecond, nil
}

// parseID parses the number of a session or grant, a decimal string. It returns false for 0 or an
// invalid one.
func parseID(text string) (uint64, bool) {
	n, err := strconv.ParseUint(text, 10, 64)
	return n, err == nil && n > 0
}

// secretOf reads a session's secret from the header. given is false if there is none.
func secretOf(r *http.Request) (secret fsm.Secret, given bool, err error) {
	text := r.Header.Get(headerSecret)
	if text == "" {
		return secret, false, nil
	}
	raw, err := hex.DecodeString(text)
	if err != nil || len(raw) != len(secret) { // the error must not contain the text, which may be a secret
		return secret, true, invalid(fmt.Sprintf("%s must be %d bytes in hexadecimal", headerSecret, len(secret)))
	}
	return fsm.Secret(raw), true, nil
}

// nonceOfKey returns a nonce made from the Idempotency-Key, its use and the client's identity, so that a
// key for one use does not match another, nor that of another client. It is zero if there is no key.
func nonceOfKey(r *http.Request, use ...string) (fsm.Nonce, error) {
	key := r.Header.Get(headerKey)
	switch {
	case key == "":
		return fsm.Nonce{}, nil
	case len(key) > keySizeMax:
		return fsm.Nonce{}, invalid(fmt.Sprintf("%s: at most %d bytes", headerKey, keySizeMax))
	}
	if who := access.From(r.Context()).Identity(); who != "" {
		use = append(use, who)
	}
	h := sha256.New()
	for _, part := range append(use, key) {
		fmt.Fprintf(h, "%d:%s", len(part), part)
	}
	sum := h.Sum(nil)
	return fsm.Nonce{Hi: binary.LittleEndian.Uint64(sum), Lo: binary.LittleEndian.Uint64(sum[8:])}.Remembered(), nil
}
