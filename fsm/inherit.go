package fsm

import "strings"

// A recovery from a backup takes over the values of locks: a job that goes on needs its last checkpoint. They are in the Body of OpRecover, after
// a mark, which no request to the keyspace has.

const storedMark = "\x00"

// StoredValues returns the values of all locks, for the Body of so many OpRecover commands.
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

// decodeStored decodes a part of StoredValues.
func decodeStored(body string) (all []*stored, ok bool) {
	if !strings.HasPrefix(body, storedMark) {
		return nil, false
	}
	x := coder[string]{in: strings.Clone(body[len(storedMark):]), reads: true} // they stay, and body is a part of an entry
	for len(x.in) > 0 {
		v := new(stored)
		codeStored(&x, v)
		all = append(all, v)
	}
	return all, !x.bad
}

// inherit adds the values of a lost cluster, whose time is not known here.
func (s *State) inherit(values []*stored) {
	for _, v := range values {
		if v.at = s.now; v.token.Epoch() < s.epoch {
			s.putStored(v)
		}
	}
}
