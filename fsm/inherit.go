package fsm

import "strings"

// Recovery from a backup carries over stored values, since a job that resumes needs its last
// checkpoint. They travel in the Body of OpRecover, after a prefix that no keyspace request has.

const storedMark = "\x00"

// StoredValues returns all stored values, split into bodies for OpRecover commands.
func (s *State) StoredValues() (bodies []string) {
	x := coder[string]{}
	flush := func() {
		if len(x.out) > 0 {
			bodies = append(bodies, storedMark+string(x.out))
		}
		x.out = x.out[:0]
	}
	for v := range s.stored.Ascend {
		if len(x.out)+v.size() > KeyspaceSizeMax/2 {
			flush()
		}
		codeStored(&x, v)
	}
	flush()
	return bodies
}

// decodeStored decodes one body from StoredValues.
func decodeStored(body string) (all []*stored, ok bool) {
	if !strings.HasPrefix(body, storedMark) {
		return nil, false
	}
	x := coder[string]{in: strings.Clone(body[len(storedMark):]), reads: true} // do not pin the entry
	for len(x.in) > 0 {
		v := new(stored)
		codeStored(&x, v)
		all = append(all, v)
	}
	return all, !x.bad
}

// inherit adds a lost cluster's values. Their timestamps mean nothing here, and are reset.
func (s *State) inherit(values []*stored) {
	for _, v := range values {
		if v.at = s.now; v.token.Epoch() < s.epoch {
			s.putStored(v)
		}
	}
}
