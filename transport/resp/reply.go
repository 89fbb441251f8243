package resp

import (
	"slices"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// A reply is an encoded reply or message. RESP2 and RESP3 encode some types differently.
type reply struct {
	bytes   []byte
	version int // 2 or 3
}

func (r *reply) line(kind byte, text string) {
	r.bytes = append(append(append(r.bytes, kind), text...), '\r', '\n')
}

func (r *reply) status(text string) { r.line('+', oneLine.Replace(text)) }

// oneLine strips line breaks. A script can return any string as a status or error, and a second
// line would be read as the next command's reply.
var oneLine = strings.NewReplacer("\r", " ", "\n", " ")

// fail replies with an error. The first word matters: the PHP extension reads ERR, WRONGTYPE and
// NOSCRIPT as "another client holds the lock".
func (r *reply) fail(text string) {
	r.line('-', oneLine.Replace(text))
}

func (r *reply) integer(n int64) { r.line(':', strconv.FormatInt(n, 10)) }

// boolean encodes 1 or 0.
func (r *reply) boolean(yes bool) {
	if yes {
		r.integer(1)
	} else {
		r.integer(0)
	}
}

func (r *reply) bulk(text string) {
	r.line('$', strconv.Itoa(len(text)))
	r.bytes = append(append(r.bytes, text...), '\r', '\n')
}

// verbatim encodes plain text for display, which RESP3 distinguishes from data.
func (r *reply) verbatim(text string) {
	if r.version != 3 {
		r.bulk(text)
		return
	}
	text = "txt:" + text
	r.line('=', strconv.Itoa(len(text)))
	r.bytes = append(append(r.bytes, text...), '\r', '\n')
}

func (r *reply) null() {
	if r.version == 3 {
		r.bytes = append(r.bytes, "_\r\n"...)
	} else {
		r.bytes = append(r.bytes, "$-1\r\n"...)
	}
}

func (r *reply) nullArray() {
	if r.version == 3 {
		r.null()
	} else {
		r.array(-1)
	}
}

func (r *reply) double(d data.Double) {
	if r.version == 3 {
		r.line(',', d.String())
	} else {
		r.bulk(d.String())
	}
}

func (r *reply) pairs(all data.Pairs) {
	if r.version != 3 {
		r.list(all...)
		return
	}
	r.array(len(all) / 2)
	for pair := range slices.Chunk(all, 2) {
		r.list(pair...)
	}
}

// array starts an array of n values.
func (r *reply) array(n int) { r.line('*', strconv.Itoa(n)) }

// mapHeader starts a map of n key-value pairs.
func (r *reply) mapHeader(n int) {
	if r.version == 3 {
		r.line('%', strconv.Itoa(n))
	} else {
		r.array(2 * n)
	}
}

// message encodes an out-of-band message. The values are as in list.
func (r *reply) message(values ...any) {
	kind := byte('*')
	if r.version == 3 {
		kind = '>'
	}
	r.line(kind, strconv.Itoa(len(values)))
	r.values(values)
}

// list encodes an array of strings, integers, nils and slices of such values.
func (r *reply) list(values ...any) {
	r.array(len(values))
	r.values(values)
}

func (r *reply) values(values []any) {
	for _, v := range values {
		r.value(v)
	}
}

// encoded is an already encoded reply.
type encoded []byte

// value encodes the result of a command in package data.
func (r *reply) value(v any) {
	switch v := v.(type) {
	case string:
		r.bulk(v)
	case *api.Token:
		r.bulk(v.String())
	case int:
		r.integer(int64(v))
	case int64:
		r.integer(v)
	case encoded:
		r.bytes = append(r.bytes, v...)
	case data.Status:
		r.status(string(v))
	case data.Error:
		r.fail(string(v))
	case data.Map:
		r.mapHeader(len(v) / 2)
		r.values(v)
	case data.Pairs:
		r.pairs(v)
	case data.Double:
		r.double(v)
	case data.NullArray:
		r.nullArray()
	case data.Set:
		kind := byte('*')
		if r.version == 3 {
			kind = '~'
		}
		r.line(kind, strconv.Itoa(len(v)))
		r.values(v)
	case []any:
		r.list(v...)
	default:
		r.null()
	}
}
