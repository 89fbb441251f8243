package history

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
)

// A jsonReader parses JSON into the same types as an ednReader, with keywords for the keys of
// objects. It rejects a duplicate key, which package json would silently prefer to the first.
type jsonReader struct {
	position
	tokens *json.Decoder
}

func newJSONReader(text []byte) *jsonReader {
	r := &jsonReader{position: position{text: text}, tokens: json.NewDecoder(bytes.NewReader(text))}
	r.tokens.UseNumber()
	return r
}

// jsonValues parses all values of a text. Errors name the line.
func jsonValues(text []byte) ([]any, error) {
	r := newJSONReader(text)
	var values []any
	for len(bytes.TrimLeft(text[r.at:], " \t\r\n")) > 0 {
		value, err := r.value(0)
		if err != nil {
			return nil, r.errorf(err.Error())
		}
		values = append(values, value)
	}
	return values, nil
}

func (r *jsonReader) token() (json.Token, error) {
	token, err := r.tokens.Token()
	r.at = int(r.tokens.InputOffset())
	if errors.Is(err, io.EOF) {
		return nil, io.ErrUnexpectedEOF
	}
	return token, err
}

func (r *jsonReader) value(depth int) (any, error) {
	if depth > depthMax {
		return nil, errors.New("values nested too deep")
	}
	token, err := r.token()
	if number, is := token.(json.Number); is {
		return atom(number.String()), nil
	}
	switch token {
	case json.Delim('['):
		return r.elements(depth + 1)
	case json.Delim('{'):
		return r.object(depth + 1)
	}
	return token, err
}

// elements parses the rest of an array, or the keys and values of an object.
func (r *jsonReader) elements(depth int) ([]any, error) {
	values := []any{}
	for r.tokens.More() {
		value, err := r.value(depth)
		if err != nil {
			return nil, err
		}
		values = append(values, value)
	}
	_, err := r.token()
	return values, err
}

func (r *jsonReader) object(depth int) (ednMap, error) {
	line := r.line()
	pairs, err := r.elements(depth)
	if err != nil {
		return ednMap{}, err
	}
	seen := make(map[keyword]bool)
	for i := 0; i < len(pairs); i += 2 {
		key := keyword(strings.ToLower(fmt.Sprint(pairs[i]))) // package json ignores the case
		if seen[key] {
			return ednMap{}, fmt.Errorf("%q appears twice", key)
		}
		seen[key] = true
		pairs[i] = key
	}
	return ednMap{pairs, line}, nil
}
