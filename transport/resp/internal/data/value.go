// Package data implements the Redis data types and commands that lock clients use. Every value is
// stored as one string, whatever its type. A Tx reads keys through a function supplied by the
// caller and collects the commands' changes.
package data

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A value is one of the types below. Elements are ordered as Redis lists them in small collections.
// A key whose collection becomes empty is deleted.
type value interface{ kind() string }

type (
	text string
	hash []field
	list []string
	set  []string
	// sorted is a sorted set, ordered by score and then by name.
	sorted []member
)

type field struct{ name, value string }

type member struct {
	name  string
	score float64
}

func (text) kind() string   { return "string" }
func (hash) kind() string   { return "hash" }
func (list) kind() string   { return "list" }
func (set) kind() string    { return "set" }
func (sorted) kind() string { return "zset" }

func sizeOf(v value) int {
	switch v := v.(type) {
	case hash:
		return len(v)
	case list:
		return len(v)
	case set:
		return len(v)
	case sorted:
		return len(v)
	}
	return 1
}

// bytesMax is the state machine's limit on the size of a value, and of a message.
const bytesMax = 32 << 10

// bytesOf returns a lower bound on a value's encoded size.
func bytesOf(v value) int {
	n := 0
	switch v := v.(type) {
	case text:
		return len(v)
	case hash:
		for i := range v {
			n += len(v[i].name) + len(v[i].value) + 2*len(` ""`)
		}
	case list:
		return bytesOfAll(v)
	case set:
		return bytesOfAll(v)
	case sorted:
		for i := range v {
			n += len(v[i].name) + len(` "" "0"`)
		}
	}
	return n
}

func bytesOfAll(elems []string) int {
	n := 0
	for _, elem := range elems {
		n += len(elem) + len(` ""`)
	}
	return n
}

// mark starts the encoding of a non-string value, or of a string that itself starts with mark. The
// rest is human-readable, because lock listings show it.
const mark = "\x00"

// encode returns a value as the state machine stores it: a string unchanged, and any other type as
// its kind followed by its quoted elements.
func encode(v value) string {
	var elems []string
	switch v := v.(type) {
	case text:
		if !strings.HasPrefix(string(v), mark) {
			return string(v)
		}
		elems = []string{string(v)}
	case hash:
		for _, f := range v {
			elems = append(elems, f.name, f.value)
		}
	case list:
		elems = v
	case set:
		elems = v
	case sorted:
		for _, m := range v {
			elems = append(elems, m.name, Double(m.score).String())
		}
	}
	b := []byte(mark + v.kind())
	for _, elem := range elems {
		b = strconv.AppendQuote(append(b, ' '), elem)
	}
	return string(b)
}

// IsList reports whether an encoded value is a list.
func IsList(encoded string) bool { return strings.HasPrefix(encoded, mark+list.kind(nil)+" ") }

// LengthOf returns the number of elements in an encoded value. A string or a corrupt value has one.
func LengthOf(encoded string) int {
	v, _ := decode(encoded)
	return max(sizeOf(v), 1)
}

// KindOf returns an encoded value's type, as TYPE names it.
func KindOf(encoded string) string {
	rest, marked := strings.CutPrefix(encoded, mark)
	if !marked {
		return text("").kind()
	}
	kind, _, _ := strings.Cut(rest, " ")
	return kind
}

// decode is the inverse of encode.
func decode(encoded string) (value, error) {
	rest, marked := strings.CutPrefix(encoded, mark)
	if !marked {
		return text(encoded), nil
	}
	kind, rest, _ := strings.Cut(rest, " ")
	var elems []string
	for rest != "" {
		quoted, err := strconv.QuotedPrefix(rest)
		if err != nil {
			return nil, fmt.Errorf("corrupt value: %w", err)
		}
		elem, err := strconv.Unquote(quoted)
		if err != nil {
			return nil, fmt.Errorf("corrupt value: %w", err)
		}
		elems, rest = append(elems, elem), strings.TrimPrefix(rest[len(quoted):], " ")
	}
	switch kind {
	case "string":
		if len(elems) == 1 {
			return text(elems[0]), nil
		}
	case "list":
		return list(elems), nil
	case "set":
		return set(elems), nil
	case "hash", "zset":
		if len(elems)%2 != 0 {
			break
		}
		var h hash
		var z sorted
		for pair := range slices.Chunk(elems, 2) {
			if kind == "hash" {
				h = append(h, field{pair[0], pair[1]})
				continue
			}
			score, err := strconv.ParseFloat(pair[1], 64)
			if err != nil {
				return nil, fmt.Errorf("corrupt value: %w", err)
			}
			z = append(z, member{pair[0], score})
		}
		if kind == "hash" {
			return h, nil
		}
		return z, nil
	}
	return nil, fmt.Errorf("corrupt value of kind %q", kind)
}

func (h hash) find(name string) int {
	return slices.IndexFunc(h, func(f field) bool { return f.name == name })
}

func (h hash) get(name string) (string, bool) {
	if i := h.find(name); i >= 0 {
		return h[i].value, true
	}
	return "", false
}

// put sets a field and reports whether it is new.
func (h *hash) put(name, value string) bool {
	if i := h.find(name); i >= 0 {
		(*h)[i].value = value
		return false
	}
	*h = append(*h, field{name, value})
	return true
}

func (z sorted) find(name string) int {
	return slices.IndexFunc(z, func(m member) bool { return m.name == name })
}

func (z *sorted) put(name string, score float64) {
	if i := z.find(name); i >= 0 {
		*z = slices.Delete(*z, i, i+1)
	}
	m := newMember(name, score)
	at, _ := slices.BinarySearchFunc(*z, m, compareMembers)
	*z = slices.Insert(*z, at, m)
}

func newMember(name string, score float64) member {
	if score == 0 { // Redis stores -0 as the integer 0
		score = 0
	}
	return member{name, score}
}

func compareMembers(a, b member) int {
	return cmp.Or(cmp.Compare(a.score, b.score), cmp.Compare(a.name, b.name))
}
