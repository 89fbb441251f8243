// Package hashilog makes HashiCorp's libraries log to a slog.Logger, and reduces repeated errors to
// one a minute.
package hashilog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// LevelTrace is for hclog's Trace. slog has no name for a level below Debug.
const LevelTrace = slog.LevelDebug - 4

// New returns a logger for HashiCorp's libraries. Its level is that of to's handler. Messages below Error are logged as Debug, and
// errors are not repeated within a minute: see classify.
func New(to *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off, Output: io.Discard})
	l.RegisterSink(&sink{to: to, repeats: NewRepeats()})
	return l
}

// A sink gets all messages of a logger, and of those derived from it.
type sink struct {
	to      *slog.Logger
	repeats *Repeats
}

func (s *sink) Accept(name string, level hclog.Level, msg string, args ...any) {
	to, same := classify(level, msg, args)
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
			out[i] = v.String() // it changes before the line is written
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
	// repeatAfter is how long an error that was logged is not logged again for the same peer.
	repeatAfter = time.Minute
	// repeatsMax bounds how many errors are remembered.
	repeatsMax = 256
)

// unreachable tells whether a message means that a peer cannot be reached. raft logs several such
// messages for each heartbeat; they are reduced to one line.
func unreachable(msg string) bool {
	switch msg {
	case "failed to heartbeat to", "failed to appendEntries to", "failed to pipeline appendEntries",
		"failed to start pipeline replication to", "failed to make requestVote RPC", "failed to send snapshot to",
		"failed to install snapshot", "failed to decode incoming command", "failed to flush response":
		return true
	}
	return false
}

// classify returns the level at which to log a message of raft, and a key that is the same for
// repeated messages ("" if it may always be logged). raft logs each step of an election and each
// attempt to reach a node. lockd logs the results itself, so only raft's errors matter; those about
// connections become warnings.
func classify(level hclog.Level, msg string, args []any) (to slog.Level, same string) {
	to = slogLevel(level)
	if to < slog.LevelError {
		return to, ""
	}
	peer, err := peerAndError(args)
	if expected(msg, err) {
		return slog.LevelDebug, ""
	}
	if unreachable(msg) {
		if peer != "" {
			return slog.LevelWarn, "peer\x00" + peer
		}
		if errors.As(err, new(net.Error)) {
			return slog.LevelWarn, msg
		}
	}
	return to, msg + "\x00" + peer
}

// Expected is an error that is a normal way for an attempt to end, so that nobody has to know.
type Expected string

func (e Expected) Error() string { return string(e) }

// expected tells whether an error is a normal way for something to end.
func expected(msg string, err error) bool {
	switch {
	case msg == "peer has newer term, stopping replication":
		return true // an election
	case err == nil:
		return false
	case errors.As(err, new(Expected)):
		return true
	case errors.Is(err, raft.ErrTransportShutdown), errors.Is(err, net.ErrClosed), errors.Is(err, context.Canceled):
		return true // this node is about to stop, or has ended the stream
	case errors.Is(err, raft.ErrLogNotFound), errors.Is(err, raft.ErrNothingNewToSnapshot):
		return true // the follower gets a snapshot instead; there is nothing to do
	case errors.Is(err, io.EOF):
		return msg == "failed to decode incoming command"
	}
	return strings.Contains(err.Error(), net.ErrClosed.Error()) // where the codec hides it
}

// peerAndError returns the address of the peer in the arguments of a message, and the error.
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

// Repeats remembers which messages were logged lately.
type Repeats struct {
	mu   sync.Mutex // guards the field below
	last map[string]time.Time
}

func NewRepeats() *Repeats { return &Repeats{last: make(map[string]time.Time)} }

// Due tells whether a message should be logged now. When too many messages are remembered, it
// forgets all: an extra line does less harm than a missing one.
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
