package web

import (
	"bytes"
	"math"
	"unicode/utf8"

	"github.com/lockd-io/lockd/fsm/api"
)

// decodeRequest is decodeLine for a request. encoding/json would take over a quarter of a busy
// node's CPU time, so a plain line takes a shortcut. That never rejects a line: it leaves anything
// unusual to decodeLine. FuzzScanAgreesWithJSON checks that both give the same request.
func decodeRequest(line []byte, q *streamRequest) error {
	if len(line) > streamLineSizeMax { // its end is missing
		*q = streamRequest{ID: leadingID(line)}
		return errLongLine
	}
	if q.scan(line) {
		return nil
	}
	var decoded streamRequest // separate, so that q does not escape to the heap
	err := decodeLine(line, &decoded)
	*q = decoded
	return err
}

// scan decodes a line that has only common fields, small whole numbers and strings without escapes.
// If it reports false, q is undefined.
func (q *streamRequest) scan(line []byte) bool {
	s := scanner{rest: line}
	for more := s.expect('{'); more; more = s.next('}') {
		switch string(s.key()) {
		case "op":
			q.Op = string(s.text())
		case "id":
			q.ID = api.Seq(s.number(math.MaxInt64))
		case "mark":
			q.Mark = api.Seq(s.number(math.MaxInt64))
		case "seen":
			q.Seen = api.EventID(s.number(math.MaxInt64))
		case "locks":
			s.require(q.Locks == nil) // encoding/json merges repeated lists
			for more := s.expect('['); more; more = s.next(']') {
				q.Locks = append(q.Locks, s.lock())
			}
		case "wait_ms":
			q.WaitMillis = s.signed()
		case "max_hold_ms":
			q.MaxHoldMillis = s.signed()
		case "min_hold_ms":
			q.MinHoldMillis = s.signed()
		case "who":
			q.Who = string(s.text())
		case "why":
			q.Why = string(s.text())
		case "salt":
			q.Salt = uint32(s.number(math.MaxUint32))
		case "grant":
			s.expect('"')
			q.Grant = api.GrantID(s.number(math.MaxInt64))
			s.expect('"')
		default:
			return false
		}
	}
	return !s.failed && (len(s.rest) == 0 || string(s.rest) == "\n")
}

// A scanner reads the JSON that scan accepts. After a failure, its results are meaningless.
type scanner struct {
	rest   []byte
	failed bool
}

func (s *scanner) require(ok bool) bool {
	s.failed = s.failed || !ok
	return !s.failed
}

// skip consumes the next byte if it is c.
func (s *scanner) skip(c byte) bool {
	if len(s.rest) == 0 || s.rest[0] != c {
		return false
	}
	s.rest = s.rest[1:]
	return true
}

func (s *scanner) expect(c byte) bool { return s.require(s.skip(c)) }

// next reports whether an object or a list has another element, and otherwise consumes its end.
func (s *scanner) next(end byte) bool {
	if !s.skip(',') {
		s.expect(end)
		return false
	}
	s.skip(' ') // as Python's json.dumps writes by default
	return !s.failed
}

func (s *scanner) key() []byte {
	key := s.text()
	s.expect(':')
	s.skip(' ')
	return key
}

func (s *scanner) text() []byte {
	s.expect('"')
	text, rest, closed := bytes.Cut(s.rest, []byte{'"'})
	s.rest = rest
	for _, c := range text {
		s.require(c >= ' ' && c != '\\')
	}
	s.require(closed && utf8.Valid(text))
	return text
}

// number reads a whole number up to most.
func (s *scanner) number(most uint64) (n uint64) {
	const digitsMax = 19 // more could overflow n
	digits := 0
	for ; digits < len(s.rest) && '0' <= s.rest[digits] && s.rest[digits] <= '9'; digits++ {
		n = 10*n + uint64(s.rest[digits]-'0')
	}
	s.require(n <= most && (digits == 1 || digits > 1 && digits <= digitsMax && s.rest[0] != '0'))
	s.rest = s.rest[digits:]
	return n
}

func (s *scanner) signed() int64 {
	if s.skip('-') {
		return -int64(s.number(math.MaxInt64))
	}
	return int64(s.number(math.MaxInt64))
}

func (s *scanner) lock() (l streamLock) {
	for more := s.expect('{'); more; more = s.next('}') {
		switch string(s.key()) {
		case "name":
			l.Name = string(s.text())
		case "mode":
			l.Mode = string(s.text())
		case "permits":
			l.Permits = uint32(s.number(math.MaxUint32))
		case "limit":
			l.Limit = uint32(s.number(math.MaxUint32))
		default:
			s.failed = true
		}
	}
	return l
}
