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
// operation without an ID gets its line number. Errors name the offending line or operation.
func Load(r io.Reader) (History, error) {
	var h History
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, lineMax)
	for n := 1; lines.Scan(); n++ {
		line := lines.Bytes()
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		var o Op
		if err := decodeLine(line, &o); err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		if o.ID == 0 {
			o.ID = n
		}
		h = append(h, o)
	}
	if err := lines.Err(); err != nil {
		return nil, err
	}
	return h, h.Validate()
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
