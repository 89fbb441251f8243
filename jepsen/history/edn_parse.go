package history

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// A keyword is an EDN keyword without its colon.
type keyword string

// A symbol is any other EDN word, including floats and characters, which lock histories do not use.
type symbol string

// An ednMap is a map, and the line on which it begins.
type ednMap struct {
	pairs []any // alternating keys and values
	line  int
}

// get returns the value of a key, or nil if there is none, as in Clojure.
func (m ednMap) get(key keyword) any {
	for i := 0; i+1 < len(m.pairs); i += 2 {
		if m.pairs[i] == any(key) {
			return m.pairs[i+1]
		}
	}
	return nil
}

// A position is a reader's progress in a text.
type position struct {
	text []byte
	at   int

	counted, newlines int // text[:counted] has this many newlines
}

func (p *position) errorf(what string) error {
	return fmt.Errorf("line %d: %s", p.line(), what)
}

func (p *position) line() int {
	p.newlines += bytes.Count(p.text[p.counted:p.at], []byte("\n"))
	p.counted = p.at
	return 1 + p.newlines
}

// depthMax limits nesting, to protect the stack. A lock operation needs three levels.
const depthMax = 64

// An ednReader parses EDN values into nil, bool, int64, string, keyword, symbol, []any (vectors,
// lists and sets) and ednMap. It ignores tags, because Jepsen writes maps as records
// (#jepsen.history.Op{...}). Existing Go libraries do not limit nesting, and reject what Clojure
// prints for exceptions: #object[java.net.Socket 0x3f "..."].
type ednReader struct {
	position
	depth int
}

// values parses values up to the closing bracket end, or to the end of the input if end is 0.
func (r *ednReader) values(end byte) ([]any, error) {
	r.depth++
	if r.depth > depthMax {
		return nil, r.errorf("values nested too deep")
	}
	defer func() { r.depth-- }()
	values := []any{}
	for {
		r.skipSpace()
		switch {
		case r.at == len(r.text):
			if end == 0 {
				return values, nil
			}
			return nil, r.errorf(fmt.Sprintf("unexpected end of input, want %q", end))
		case r.text[r.at] == end:
			r.at++
			return values, nil
		case bytes.HasPrefix(r.text[r.at:], []byte("#_")):
			r.at += 2
			if _, err := r.value(); err != nil {
				return nil, err
			}
			continue
		}
		value, err := r.value()
		if err != nil {
			return nil, err
		}
		values = append(values, value)
	}
}

// value parses one value.
func (r *ednReader) value() (any, error) {
	r.skipSpace()
	if r.at == len(r.text) {
		return nil, r.errorf("unexpected end of input, want a value")
	}
	c := r.text[r.at]
	r.at++
	switch c {
	case '[':
		return r.values(']')
	case '(':
		return r.values(')')
	case '{':
		return r.pairs()
	case '"':
		return r.quoted()
	case ')', ']', '}':
		return nil, r.errorf(fmt.Sprintf("unmatched %q", c))
	case '#':
		return r.tagged()
	case '\\': // a character literal, possibly a bracket
		_, size := utf8.DecodeRune(r.text[r.at:])
		return symbol(`\` + string(r.text[r.at:r.at+size]) + r.word(r.at+size)), nil
	}
	return atom(r.word(r.at - 1)), nil
}

// pairs parses a map after its opening brace.
func (r *ednReader) pairs() (any, error) {
	line := r.line()
	pairs, err := r.values('}')
	if err != nil {
		return nil, err
	}
	if len(pairs)%2 != 0 {
		return nil, r.errorf("map key has no value")
	}
	seen := make(map[keyword]bool)
	for i := 0; i < len(pairs); i += 2 {
		if key, is := pairs[i].(keyword); is {
			if seen[key] {
				return nil, r.errorf(fmt.Sprintf(":%s appears twice", key))
			}
			seen[key] = true
		}
	}
	return ednMap{pairs, line}, nil
}

// tagged parses what follows a #: a set, or a tag and its value.
func (r *ednReader) tagged() (any, error) {
	if r.at < len(r.text) && r.text[r.at] == '{' {
		r.at++
		return r.values('}')
	}
	if r.word(r.at) == "" {
		return nil, r.errorf("# without a tag")
	}
	r.depth++
	if r.depth > depthMax {
		return nil, r.errorf("values nested too deep")
	}
	defer func() { r.depth-- }()
	return r.value()
}

// skipSpace skips what separates values: white space, commas and comments.
func (r *ednReader) skipSpace() {
	for ; r.at < len(r.text); r.at++ {
		switch c := r.text[r.at]; {
		case c == ';':
			end := bytes.IndexByte(r.text[r.at:], '\n')
			if end < 0 {
				r.at = len(r.text)
				return
			}
			r.at += end
		case c > ' ' && c != ',':
			return
		}
	}
}

// word returns the text from an index up to the next separator or bracket.
func (r *ednReader) word(from int) string {
	r.at = from
	for r.at < len(r.text) && r.text[r.at] > ' ' && !bytes.ContainsRune([]byte(`,;"()[]{}`), rune(r.text[r.at])) {
		r.at++
	}
	return string(r.text[from:r.at])
}

func atom(word string) any {
	switch word {
	case "nil":
		return nil
	case "true", "false":
		return word == "true"
	}
	if name, is := strings.CutPrefix(word, ":"); is {
		return keyword(name)
	}
	if n, err := strconv.ParseInt(strings.TrimSuffix(word, "N"), 10, 64); err == nil {
		return n
	}
	return symbol(word)
}

// quoted parses a string after its opening quote. EDN has JSON's escapes except \/, and strconv
// supports them all.
func (r *ednReader) quoted() (any, error) {
	for from := r.at; r.at < len(r.text); r.at++ {
		switch r.text[r.at] {
		case '\\':
			r.at++
		case '"':
			inner := strings.NewReplacer("\n", `\n`, "\r", `\r`).Replace(string(r.text[from:r.at]))
			text, err := strconv.Unquote(`"` + inner + `"`)
			if err != nil {
				return nil, r.errorf("invalid escape in string")
			}
			r.at++
			return text, nil
		}
	}
	r.at = min(r.at, len(r.text))
	return nil, r.errorf("unterminated string")
}

// ednValues parses all values of a text.
func ednValues(text []byte) ([]any, error) {
	r := ednReader{position: position{text: text}}
	return r.values(0)
}

// eventsOf parses a sequence of maps in EDN or JSON, either at the top level, as in Jepsen's
// history.edn, or in one vector.
func eventsOf(text []byte) ([]ednMap, error) {
	parse := ednValues
	if jsonStart.Match(text) {
		parse = jsonValues
	}
	values, err := parse(text)
	if err != nil {
		return nil, err
	}
	if len(values) == 1 {
		if inner, is := values[0].([]any); is {
			values = inner
		}
	}
	maps := make([]ednMap, len(values))
	line := 1
	for i, value := range values {
		m, is := value.(ednMap)
		if !is {
			return nil, fmt.Errorf("line %d or later: element %d is not a map: want one map per invocation or completion",
				line, i)
		}
		maps[i] = m
		line = m.line
	}
	return maps, nil
}
