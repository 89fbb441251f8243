package fsm

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
)

// Recovery from a backup carries over stored values, since a job that resumes needs its last
// checkpoint; jobs, since their alarms would otherwise be silenced; and holds without a session
// (restore_carry.go). They travel in the Body of OpRecover, after a mark from package codec.

// Inheritance returns all stored values, jobs and carried holds, split into bodies for OpRecover
// commands.
func (s *State) Inheritance() (bodies []string) {
	return slices.Concat(encodeInherited(s.stored.Ascend, codec.StoredMark, codeStored),
		encodeInherited(s.jobs.Ascend, codec.JobsMark, jobs.Code),
		encodeInherited(s.carriedHolds, codec.HoldsMark, codeCarriedHold))
}

// Inherited returns how many stored values and jobs Inheritance has.
func (s *State) Inherited() (values, jobs int) { return s.stored.Len(), s.jobs.Len() }

// encodeInherited starts a new body once one is a quarter full, which leaves room for the largest
// element.
func encodeInherited[E any, V ~func(*E) bool](
	all func(V), mark string, code func(*codec.Coder[string], *E),
) (bodies []string) {
	x := codec.Coder[string]{}
	flush := func() {
		if len(x.Out) > 0 {
			bodies = append(bodies, mark+string(x.Out))
		}
		x.Out = x.Out[:0]
	}
	all(func(e *E) bool {
		code(&x, e)
		if len(x.Out) > api.KeyspaceSizeMax/4 {
			flush()
		}
		return true
	})
	flush()
	return bodies
}

// decodeInherited decodes one body from Inheritance, if it has the mark.
func decodeInherited[E any](body, mark string, code func(*codec.Coder[[]byte], *E)) (all []*E, ok bool) {
	if !strings.HasPrefix(body, mark) {
		return nil, false
	}
	x := codec.Coder[[]byte]{In: []byte(body[len(mark):]), Reads: true} // its strings do not pin the entry
	for len(x.In) > 0 {
		all = append(all, read(&x, code))
	}
	return all, !x.Bad
}

// validRecoveryBody reports whether the Body of an OpRecover is well formed. Command.Validate
// cannot check that, because the body consists of the state's own records.
func validRecoveryBody(body string) bool {
	_, keys := DecodeKeyspaceRequest(body)
	_, values := decodeInherited(body, codec.StoredMark, codeStored)
	_, jobs := decodeInherited(body, codec.JobsMark, jobs.Code)
	_, holds := decodeInherited(body, codec.HoldsMark, codeCarriedHold)
	return body == "" || keys || values || jobs || holds
}

// inheritValues adds a lost cluster's values. Their timestamps mean nothing here, and are reset.
func (s *State) inheritValues(values []*stored) {
	for _, v := range values {
		v.at = s.now
		if v.token < s.gaps[0].To {
			s.putStored(v)
		}
	}
}
