package history

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// lineMax limits the length of a line. It is enough for an acquire of 64 long names.
const lineMax = 1 << 20

// Save writes the history as JSON, one operation per line.
func Save(w io.Writer, h History) error {
	out := bufio.NewWriter(w)
	lines := json.NewEncoder(out)
	for i := range h {
		if err := lines.Encode(&h[i]); err != nil {
			return err
		}
	}
	return out.Flush()
}

// Load reads and validates the output of Save, skipping empty lines and lines that start with #. An
// operation without an ID gets its line number. Errors name the offending line.
func Load(r io.Reader) (History, error) {
	var h History
	var numbers []int
	err := eachRecord(r, func(line []byte, n int) error {
		o, err := decodeOp(line, n)
		h = append(h, o)
		numbers = append(numbers, n)
		return err
	})
	if err != nil {
		return nil, err
	}
	return h, h.validate(numbers)
}

// eachRecord passes each line that is not empty or a comment to decode, with its number.
func eachRecord(r io.Reader, decode func(line []byte, n int) error) error {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, lineMax)
	n := 1
	for ; lines.Scan(); n++ {
		line := bytes.TrimSpace(lines.Bytes())
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		if err := decode(line, n); err != nil {
			return fmt.Errorf("line %d: %w", n, err)
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("line %d: %w", n, err)
	}
	return nil
}

// decodeOp decodes an operation that another program might have written.
func decodeOp(line []byte, id int) (o Op, err error) {
	fields, err := decodeRecord(line, &o)
	switch {
	case err != nil:
		return Op{}, err
	case fields.get("call") == nil: // 0 is a valid time
		return Op{}, errors.New(`no time of the call: set "call"`)
	case o.Kind == Inspect && o.Value != "" && o.At == nil:
		return Op{}, errors.New(`no check reads "value" without a position: set "at", or omit the value`)
	case fields.get("id") == nil:
		o.ID = id
	}
	return o, nil
}

// decodeRecord is decodeObject for text that another program might have written. It also rejects
// duplicate fields, and returns the fields that are present.
func decodeRecord(text []byte, record any) (fields ednMap, err error) {
	if err := decodeObject(text, record); err != nil {
		return ednMap{}, err
	}
	value, err := newJSONReader(text).value(0)
	fields, _ = value.(ednMap)
	return fields, err
}

// decodeObject decodes one JSON object and rejects unknown fields.
func decodeObject(text []byte, record any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	switch err := d.Decode(record); {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("incomplete JSON object: it is truncated, or not on one line, as jq -c puts it")
	case err != nil:
		return err
	}
	if _, err := d.Token(); err != io.EOF {
		return errors.New("more than one JSON object")
	}
	return nil
}

// LoadEach reads operations that were reported by RecordEach and written by Save. The last line for
// each operation wins. An unterminated last line, which a killed process can leave, is ignored.
func LoadEach(r io.Reader) (History, error) {
	var h History
	at := make(map[int]int) // ID -> index
	in := bufio.NewReader(r)
	for n := 1; ; n++ {
		line, err := in.ReadBytes('\n')
		if err == io.EOF {
			return h, nil
		}
		if err != nil {
			return nil, err
		}
		var o Op
		if err := decodeObject(line, &o); err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		if i, known := at[o.ID]; known {
			h[i] = o
			continue
		}
		at[o.ID] = len(h)
		h = append(h, o)
	}
}
