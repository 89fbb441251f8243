package history

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
)

// A Format is a kind of file that this package reads.
type Format int

// Formats.
const (
	_            Format = iota
	OpsFormat           // see Load
	HoldsFormat         // see LoadHolds
	TraceFormat         // see LoadTrace
	JepsenFormat        // see FromJepsen
)

var (
	// leadingComments are those of JSON lines. In EDN, # begins a tag: #jepsen.history.Op{:f ...}.
	leadingComments = regexp.MustCompile(`^(?:\s|#(?:[^{\n]|\{[^:\n])*(?:\n|$))*`)
	jsonStart       = regexp.MustCompile(`^\s*(\[\s*)?\{\s*"`)
)

// FormatOf recognizes a file by its first record. Only loading the file shows that it is valid.
func FormatOf(text []byte) (Format, error) {
	text = text[len(leadingComments.Find(text)):]
	if len(text) == 0 {
		return OpsFormat, nil
	}
	if !jsonStart.Match(text) {
		return JepsenFormat, nil
	}
	text, inArray := bytes.CutPrefix(text, []byte("["))
	var first map[string]json.RawMessage
	if err := json.NewDecoder(bytes.NewReader(text)).Decode(&first); err != nil {
		return 0, fmt.Errorf("invalid JSON: %w", err)
	}
	switch {
	case first["process"] != nil || first["f"] != nil:
		return JepsenFormat, nil
	case inArray:
		return 0, errors.New("this is a JSON array: put one element on each line, for example with jq -c '.[]'")
	case first["turns"] != nil:
		return TraceFormat, nil
	case first["from"] != nil:
		return HoldsFormat, nil
	}
	return OpsFormat, nil
}
