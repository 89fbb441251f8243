// Package hashilog routes the logs of HashiCorp's libraries to a slog.Logger, and limits repeated
// errors to one per minute.
package hashilog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// LevelTrace corresponds to hclog's Trace. slog defines no level below Debug.
const LevelTrace = slog.LevelDebug - 4

// New returns a logger for HashiCorp's libraries that writes to the given logger, at its handler's
// level. Messages below Error are logged as Debug, and errors are not repeated within a minute; see
// classify.
func New(to *slog.Logger) hclog.Logger { return NewForRaft(to, nil) }

// NewForRaft is New, but does not warn that a peer is unreachable if it is dispensable. That
// function can be nil, and must not block.
func NewForRaft(to *slog.Logger, dispensable func(member.Ref) bool) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off, Output: io.Discard})
	l.RegisterSink(&sink{to: to, repeats: NewRepeats(), dispensable: dispensable})
	return l
}

// A sink receives all messages from a logger and its subloggers.
type sink struct {
	to          *slog.Logger
	repeats     *Repeats
	dispensable func(member.Ref) bool // can be nil
}

func (s *sink) Accept(name string, level hclog.Level, msg string, args ...any) {
	to, same := s.classify(level, msg, args)
	if !s.to.Enabled(context.Background(), to) || same != "" && !s.repeats.Due(same) {
		return
	}
	if name != "" {
		msg = name + ": " + msg
	}
	s.to.Log(context.Background(), to, msg, attributes(args)...)
}

func slogLevel(level hclog.Level) slog.Level {
	switch level {
	case hclog.Trace:
		return LevelTrace
	case hclog.Error:
		return slog.LevelError
	default:
		return slog.LevelDebug
	}
}

// attributes converts hclog's key-value pairs for slog. It formats the values for which hclog has
// special types.
func attributes(args []any) []any {
	out := make([]any, len(args))
	for i, arg := range args {
		switch v := arg.(type) {
		case hclog.Format:
			out[i] = ""
			if len(v) > 0 {
				out[i] = fmt.Sprintf(strings.ReplaceAll(fmt.Sprint(v[0]), "%#v", "%T"), v[1:]...)
			}
		case hclog.Hex:
			out[i] = fmt.Sprintf("%#x", int(v))
		case hclog.Octal:
			out[i] = fmt.Sprintf("%#o", int(v))
		case hclog.Binary:
			out[i] = fmt.Sprintf("%#b", int(v))
		case hclog.Quote:
			out[i] = fmt.Sprintf("%q", string(v))
		case *raft.Raft:
			out[i] = v.String() // it might change before the line is written
		case raft.Server:
			at := member.ParseServerAddress(v.Address)
			out[i] = fmt.Sprintf("%s at %s", at.ID, at.Address)
		default:
			out[i] = arg
		}
	}
	return out
}

const (
	// repeatAfter is how long a logged error is suppressed for the same peer.
	repeatAfter = time.Minute
	// repeatsMax limits the number of remembered errors.
	repeatsMax = 256
)

// unreachable reports whether a message means that a peer is unreachable. Raft logs several such
// messages per heartbeat, which are collapsed into one line.
func unreachable(msg string) bool {
	switch msg {
	case "failed to heartbeat to", "failed to appendEntries to", "failed to pipeline appendEntries",
		"failed to start pipeline replication to", "failed to make requestVote RPC", "failed to send snapshot to",
		"failed to install snapshot", "failed to decode incoming command", "failed to flush response":
		return true
	}
	return false
}

// classify returns the level for a Raft message, and a deduplication key ("" if it is never
// suppressed). Raft logs every step of an election and every attempt to reach a node. lockd logs
// the results itself, so only Raft's errors matter, and connection errors become warnings.
func (s *sink) classify(level hclog.Level, msg string, args []any) (to slog.Level, same string) {
	to = slogLevel(level)
	if to < slog.LevelError {
		return to, ""
	}
	peer, err := peerAndError(args)
	if expected(msg, err) {
		return slog.LevelDebug, ""
	}
	if unreachable(msg) {
		if peer != "" && s.dispensable != nil && s.dispensable(refOf(peer)) {
			return slog.LevelDebug, ""
		}
		if peer != "" {
			return slog.LevelWarn, "peer\x00" + peer
		}
		if errors.As(err, new(net.Error)) {
			return slog.LevelWarn, msg
		}
	}
	return to, msg + "\x00" + peer
}

// Expected is an error that occurs in normal operation and is not worth an operator's attention.
type Expected string

func (e Expected) Error() string { return string(e) }

// ErrStreamEnded means that a stream to a peer has worked, and has since been closed.
const ErrStreamEnded = Expected("the stream has ended")

// expected reports whether an error occurs in normal operation.
func expected(msg string, err error) bool {
	switch {
	case msg == "peer has newer term, stopping replication":
		return true // an election
	case err == nil:
		return false
	case errors.As(err, new(Expected)):
		return true
	case errors.Is(err, raft.ErrTransportShutdown), errors.Is(err, net.ErrClosed), errors.Is(err, context.Canceled):
		return true // this node is stopping, or has closed the stream
	case errors.Is(err, raft.ErrLogNotFound), errors.Is(err, raft.ErrNothingNewToSnapshot):
		return true // the follower gets a snapshot instead, or there is nothing to do
	case errors.Is(err, io.EOF), errors.Is(err, syscall.EPIPE), errors.Is(err, syscall.ECONNRESET):
		// The caller has closed its stream, as a leader does when it hands over.
		return msg == "failed to decode incoming command" || msg == "failed to flush response"
	}
	text := err.Error() // the codec does not wrap errors
	return strings.Contains(text, net.ErrClosed.Error()) || strings.Contains(text, string(ErrStreamEnded))
}

// peerAndError extracts the peer's address and the error from a message's arguments.
func peerAndError(args []any) (peer string, err error) {
	for i := 1; i < len(args); i += 2 {
		switch v := args[i].(type) {
		case raft.Server:
			peer = string(v.Address)
		case raft.ServerAddress:
			peer = string(v)
		case raft.ServerID:
			if peer == "" {
				peer = string(v)
			}
		case error:
			err = v
		}
	}
	return peer, err
}

// refOf parses a peer, which Raft names by its address or by its ID.
func refOf(peer string) member.Ref {
	return cmp.Or(member.ParseServerAddress(raft.ServerAddress(peer)).Ref, member.ParseRef(peer))
}

// Repeats tracks recently logged messages.
type Repeats struct {
	mu   sync.Mutex // guards the field below
	last map[string]time.Time
}

func NewRepeats() *Repeats { return &Repeats{last: make(map[string]time.Time)} }

// Due reports whether a message should be logged now. When it tracks too many messages it forgets
// them all, since an extra line is better than a missing one.
func (r *Repeats) Due(same string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if at, known := r.last[same]; known && now.Sub(at) < repeatAfter {
		return false
	}
	if len(r.last) >= repeatsMax {
		clear(r.last)
	}
	r.last[same] = now
	return true
}
