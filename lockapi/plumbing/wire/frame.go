package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

const (
	// specsPerAllocation is the most lock names that share one allocation in a CommandReader.
	specsPerAllocation = 32
	// acquireSizeMin is about the size of the shortest acquire. It limits the allocation for a
	// small frame.
	acquireSizeMin = 24
)

var errMalformed = errors.New("malformed frame")

// A CommandReader decodes the commands in the frames of one stream. The zero value is ready to use.
type CommandReader struct {
	rest    string
	command api.Command
	specs   []api.LockSpec // unused so far
}

// Reset starts reading a frame. The strings in its commands share one copy of it.
func (r *CommandReader) Reset(frame *lockdv1.ClientFrame) { r.rest = string(frame.GetCommands()) }

// More reports whether the frame has another command. If not, it releases the frame, which a single
// retained name would keep in memory. The last Command is then no longer valid.
func (r *CommandReader) More() bool {
	if r.rest == "" {
		*r = CommandReader{}
	}
	return r.rest != ""
}

// Next decodes the next command, which is untrusted and not validated. The next call overwrites the
// Command, but not its slices. If the error is api.ErrLevel, the command comes from a later build
// and only its Key is valid. After any other error, the stream must be closed.
func (r *CommandReader) Next() (*api.Command, error) {
	var prefix [binary.MaxVarintLen32]byte
	size, n := binary.Uvarint(prefix[:copy(prefix[:], r.rest)])
	if n <= 0 || size > uint64(len(r.rest)-n) {
		return nil, errMalformed
	}
	raw := r.rest[n:][:size]
	r.rest = r.rest[n+len(raw):]
	if len(r.specs) == 0 {
		r.specs = make([]api.LockSpec, min(specsPerAllocation, 1+len(r.rest)/acquireSizeMin))
	}
	c := &r.command
	c.Specs = r.specs
	err := api.DecodeClientCommand(raw, c)
	c.Specs = slices.Clip(c.Specs)
	r.specs = r.specs[min(len(c.Specs), len(r.specs)):]
	return c, err
}

// An Outcome is a response to a command, or a session event. If Refusal is set, there is no
// response from the state machine. Only Kind and Key are valid then, along with Overload for
// REFUSAL_OVERLOADED and Reason for REFUSAL_FORBIDDEN.
type Outcome struct {
	api.Outcome
	Refusal  lockdv1.Refusal
	Overload *backend.OverloadError
	Reason   string
}

// AppendOutcomes decodes the refusals and outcomes in a frame and appends them to dst. Their kinds,
// statuses and refusals can be those of a later build. After an error, the stream must be closed.
func AppendOutcomes(dst []Outcome, frame *lockdv1.ServerFrame) ([]Outcome, error) {
	for _, m := range frame.GetRefused() {
		if m.GetRefusal() == 0 {
			return dst, errMalformed
		}
		o := Outcome{Refusal: m.GetRefusal(), Reason: m.GetReason()}
		o.Kind, o.Pos = api.OutcomeResponse, -1
		o.Key = api.Key{
			Class:   api.Class(m.GetClass()),
			Session: api.SessionID(m.GetSession()), Seq: api.Seq(m.GetSeq()),
		}
		if o.Refusal == lockdv1.Refusal_REFUSAL_OVERLOADED {
			o.Overload = overloadOf(m.GetOverload())
		}
		dst = append(dst, o)
	}
	for rest := frame.GetOutcomes(); len(rest) > 0; {
		dst = append(dst, Outcome{})
		n, err := api.DecodeClientOutcome(rest, &dst[len(dst)-1].Outcome)
		if err != nil {
			return dst, fmt.Errorf("%w: %w", errMalformed, err)
		}
		rest = rest[n:]
	}
	return dst, nil
}
