package history

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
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
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, lineMax)
	n := 1
	for ; lines.Scan(); n++ {
		line := bytes.TrimSpace(lines.Bytes())
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		o, err := decodeOp(line, n)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		h = append(h, o)
		numbers = append(numbers, n)
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("line %d: %w", n, err)
	}
	return h, h.validate(numbers)
}

// decodeOp decodes an operation that another program might have written.
func decodeOp(line []byte, id int) (Op, error) {
	var in struct {
		Op
		Call *int64 `json:"call"` // 0 is a valid time
	}
	if err := decodeLine(line, &in); err != nil {
		return Op{}, err
	}
	o := in.Op
	if in.Call == nil {
		return Op{}, errors.New(`no time of the call: set "call"`)
	}
	o.Call = *in.Call
	if o.Kind == Inspect && o.Value != "" && o.At == nil {
		return Op{}, errors.New(`no check reads "value" without a position: set "at", or omit the value`)
	}
	fields, err := fieldsOf(line)
	if !fields["id"] {
		o.ID = id
	}
	return o, err
}

// fieldsOf returns the fields of a JSON object. It rejects a duplicate, which package json would
// silently prefer to the first.
func fieldsOf(object []byte) (map[string]bool, error) {
	d := json.NewDecoder(bytes.NewReader(object))
	if _, err := d.Token(); err != nil {
		return nil, err
	}
	fields := make(map[string]bool)
	for d.More() {
		key, err := d.Token()
		if err != nil {
			return nil, err
		}
		name := strings.ToLower(fmt.Sprint(key))
		if fields[name] {
			return nil, fmt.Errorf("%q appears twice", name)
		}
		fields[name] = true
		if err := d.Decode(new(json.RawMessage)); err != nil {
			return nil, err
		}
	}
	return fields, nil
}

// decodeLine decodes one JSON object and rejects unknown fields.
func decodeLine(line []byte, o any) error {
	d := json.NewDecoder(bytes.NewReader(line))
	d.DisallowUnknownFields()
	switch err := d.Decode(o); {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("incomplete operation: each must be on one line (use jq -c)")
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
		if err := decodeLine(line, &o); err != nil {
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
