package interpreter

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	lua "github.com/yuin/gopher-lua"
)

// A jsonDecoder reads JSON as cjson does: strings are bytes, and numbers have C's syntax.
type jsonDecoder struct {
	frame
	rest string
}

func decodeJSON(f frame) int {
	if f.GetTop() != 1 {
		f.ArgError(1, "expected 1 argument")
	}
	text := f.text(1)
	d := jsonDecoder{f, beforeZero(text)}
	d.expect(len(d.rest) > 1 || len(text) == len(d.rest), "UTF-8") // an early zero suggests UTF-16
	v := d.value(0)
	d.skip("")
	d.expect(d.rest == "", "the end")
	return f.results(v)
}

func (d *jsonDecoder) expect(found bool, what string) {
	if !found {
		d.RaiseError("Expected %s but found invalid token", what)
	}
}

// skip reads white space, and then a token if that is next.
func (d *jsonDecoder) skip(token string) (found bool) {
	d.rest, found = strings.CutPrefix(strings.TrimLeft(d.rest, " \t\n\r"), token)
	return found
}

func (d *jsonDecoder) value(depth int) lua.LValue {
	switch {
	case d.skip(`"`):
		return d.quoted()
	case d.skip("["):
		t := d.CreateTable(0, 0)
		d.members(depth, "]", func() { t.Append(d.value(depth + 1)) })
		return t
	case d.skip("{"):
		t := d.CreateTable(0, 4)
		d.members(depth, "}", func() {
			d.expect(d.skip(`"`), "object key string")
			name := d.quoted()
			d.expect(d.skip(":"), "colon")
			t.RawSet(name, d.value(depth+1))
		})
		return t
	case d.skip("true"):
		return lua.LTrue
	case d.skip("false"):
		return lua.LFalse
	case d.skip("null"):
		return d.jsonNull()
	}
	end := strings.IndexAny(d.rest, ",]} \t\n\r")
	if end < 0 {
		end = len(d.rest)
	}
	n, is := parseNumber(d.rest[:end])
	d.expect(is && d.rest[0] != '.', "value")
	d.rest = d.rest[end:]
	return lua.LNumber(n)
}

// members reads what follows an opening bracket or brace.
func (d *jsonDecoder) members(depth int, end string, member func()) {
	d.expect(depth < jsonDepthMax, "less nesting")
	if d.skip(end) {
		return
	}
	member()
	for d.skip(",") {
		member()
	}
	d.expect(d.skip(end), "comma or end")
}

// quoted reads what follows an opening quote.
func (d *jsonDecoder) quoted() lua.LString {
	var bytes []byte
	for {
		end := strings.IndexAny(d.rest, `"\`)
		d.expect(end >= 0, "the end of a string")
		bytes = append(bytes, d.rest[:end]...)
		d.rest = d.rest[end:]
		if d.skip(`"`) {
			return lua.LString(bytes)
		}
		d.expect(len(d.rest) > 1, "an escape")
		if short := strings.IndexByte(jsonLetters, d.rest[1]); short >= 0 {
			bytes = append(bytes, jsonEscaped[short])
			d.rest = d.rest[2:]
			continue
		}
		r := d.codeUnit()
		if utf16.IsSurrogate(r) {
			r = utf16.DecodeRune(r, d.codeUnit())
			d.expect(r != utf8.RuneError, "a surrogate pair")
		}
		bytes = utf8.AppendRune(bytes, r)
	}
}

// codeUnit reads an escape such as \u00e9.
func (d *jsonDecoder) codeUnit() rune {
	const size = len(`\u00e9`)
	d.expect(len(d.rest) >= size && strings.HasPrefix(d.rest, `\u`), "an escape")
	unit, err := strconv.ParseUint(d.rest[2:size], 16, 16)
	d.expect(err == nil, "an escape")
	d.rest = d.rest[size:]
	return rune(unit)
}
