package resp

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A protocolError is sent to the client before the connection is closed, since the remaining input
// cannot be parsed.
type protocolError string

func (e protocolError) Error() string { return "Protocol error: " + string(e) }

// errForbidden closes a connection that sends HTTP, without a reply. A web page can make a browser
// send arbitrary text to a local port, and its lines would run as commands.
var errForbidden = errors.New("resp: HTTP request on a Redis connection")

var errCommandTooLarge = fmt.Errorf("the command exceeds %d bytes or %d arguments, and a value or a message is "+
	"limited to %d KiB: lockd is not a task queue or a message bus", commandSizeMax, argsMax, api.ValueSizeMax>>10)

// A reader reads commands.
type reader struct {
	from *bufio.Reader
	args int // limits per command
	size int
	// skips makes a command above those limits fail alone. If it closed the connection, a client
	// that resends unanswered commands would never get the renewals behind it through.
	skips bool

	account *usage.Account // is charged for large commands, unless it is nil
	meter   *usage.Meter   // of the last command, if that was large; the caller takes it over
	excess  error          // if not nil, the last command exceeded a limit or the quota, and is truncated
}

// next returns the next command's arguments, starting with its name. An error is a protocolError or
// comes from the connection.
func (r *reader) next() ([]string, error) {
	r.meter, r.excess = nil, nil
	for {
		first, err := r.from.Peek(1)
		if err != nil {
			return nil, err
		}
		var args []string
		if first[0] == '*' {
			args, err = r.array()
		} else {
			args, err = r.inline()
		}
		if err != nil || len(args) > 0 {
			return args, err
		}
	}
}

// array reads a command encoded as an array of bulk strings. Most fit in stack buffers.
func (r *reader) array() ([]string, error) {
	n, err := r.length('*', "invalid multibulk length")
	if err != nil || n <= 0 {
		return nil, err
	}
	if n > r.args && !r.skips {
		return nil, protocolError("invalid multibulk length")
	}
	text, ends := make([]byte, 0, 512), make([]int, 0, 16)
	total := 0
	for range n {
		size, err := r.length('$', "invalid bulk length")
		if err != nil {
			return nil, err
		}
		if size < 0 || size > skippedSizeMax || total+size > r.size && !r.skips {
			return nil, protocolError("invalid bulk length")
		}
		total = min(total+size, r.size+1)
		if n > r.args || total > r.size {
			r.excess = errCommandTooLarge
		}
		if r.excess == nil && (total <= unreadStep || r.charge(total)) {
			text, err = r.bulk(text, size)
		} else {
			_, err = r.from.Discard(size)
		}
		if err != nil {
			return nil, err
		}
		if len(ends) < r.args {
			ends = append(ends, len(text))
		}
		if end, err := r.line(); err != nil {
			return nil, err
		} else if len(end) > 0 {
			return nil, protocolError("a bulk string is longer than announced")
		}
	}
	all, start := string(text), 0
	args := make([]string, len(ends))
	for i, end := range ends {
		args[i], start = all[start:end], end
	}
	return args, nil
}

// charge reports whether the client's quota has room for a command of this size. Otherwise each of
// thousands of connections could keep one such command waiting, and a second one half sent.
func (r *reader) charge(size int) bool {
	if r.account != nil && r.excess == nil {
		if r.meter == nil {
			r.meter = r.account.Meter(usage.Ordinary)
		}
		r.excess = r.meter.Reach(size)
	}
	return r.excess == nil
}

// excessReply returns the error reply for r.excess. Only a quota is worth a retry.
func (r *reader) excessReply() string {
	if errors.Is(r.excess, errCommandTooLarge) {
		return "LOCKD " + r.excess.Error()
	}
	return "TRYAGAIN " + r.excess.Error()
}

// bulk appends the next n bytes to text. It allocates only for bytes that have arrived, regardless
// of the announced length.
func (r *reader) bulk(text []byte, n int) ([]byte, error) {
	for n > 0 {
		if _, err := r.from.Peek(1); err != nil {
			return nil, err
		}
		part, err := r.from.Peek(min(n, r.from.Buffered()))
		if err != nil {
			return nil, err
		}
		text, n = append(text, part...), n-len(part)
		if _, err := r.from.Discard(len(part)); err != nil {
			return nil, err
		}
	}
	return text, nil
}

// length reads a length line.
func (r *reader) length(kind byte, wrong protocolError) (int, error) {
	line, err := r.line()
	if err != nil {
		return 0, err
	}
	if len(line) == 0 || line[0] != kind {
		return 0, protocolError(fmt.Sprintf("expected '%c', got '%.1s'", kind, line))
	}
	n, err := strconv.Atoi(string(line[1:]))
	if err != nil || len(line) > 11 {
		return 0, wrong
	}
	return n, nil
}

// line returns the next line without its terminator. The line must fit in the buffer, and is valid
// until the next read.
func (r *reader) line() ([]byte, error) {
	line, err := r.from.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return nil, protocolError("too big inline request")
	}
	if err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(line[:len(line)-1], []byte("\r")), nil
}

// inline reads an inline command: space-separated arguments, quoted if necessary.
func (r *reader) inline() ([]string, error) {
	line, err := r.line()
	if err != nil {
		return nil, err
	}
	args, ok := split(string(line))
	if !ok {
		return nil, protocolError("unbalanced quotes in request")
	}
	if len(args) > 0 && (strings.EqualFold(args[0], "post") || strings.EqualFold(args[0], "host:") ||
		strings.HasPrefix(args[len(args)-1], "HTTP/")) { // a same-origin page can use any method: DEL /lock HTTP/1.1
		return nil, errForbidden
	}
	return args, nil
}

// split splits a line into arguments. Double quotes use Go escapes; single quotes use none.
func split(line string) (args []string, ok bool) {
	for {
		line = strings.TrimLeft(line, " \t")
		if line == "" {
			return args, true
		}
		arg, rest := line, ""
		switch line[0] {
		case '"':
			quoted, err := strconv.QuotedPrefix(line)
			if err != nil {
				return nil, false
			}
			rest = line[len(quoted):]
			if arg, err = strconv.Unquote(quoted); err != nil {
				return nil, false
			}
		case '\'':
			end := strings.IndexByte(line[1:], '\'')
			if end < 0 {
				return nil, false
			}
			arg, rest = line[1:1+end], line[2+end:]
		default:
			if end := strings.IndexAny(line, " \t"); end >= 0 {
				arg, rest = line[:end], line[end:]
			}
		}
		if rest != "" && rest[0] != ' ' && rest[0] != '\t' {
			return nil, false
		}
		args, line = append(args, arg), rest
	}
}
