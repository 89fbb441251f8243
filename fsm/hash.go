package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// hashOutcomes adds this entry's outcomes to the chain, the rolling hash of all outcomes. A replica
// with a different hash at the same index has diverged.
func (s *State) hashOutcomes() {
	h := codec.Mix(s.chain, uint64(s.applied))
	h = codec.Mix(h, uint64(s.now))
	for i := range s.out {
		h = s.out[i].Hash(h)
	}
	s.chain = h
	s.recent[uint64(s.applied)%recentChecks] = Check{Index: s.applied, Hash: h}
}

// Chain returns the hash after the last entry, for the proposer to put in the next one.
func (s *State) Chain() Check { return Check{Index: s.applied, Hash: s.chain} }

// ChainAt returns the hash after an earlier entry, or false if that entry is too old.
func (s *State) ChainAt(i api.Index) (uint64, bool) {
	if c := s.recent[uint64(i)%recentChecks]; c.Index == i && i > 0 {
		return c.Hash, true
	}
	return 0, false
}
