package raftpatch

import (
	"maps"
	"slices"
	"sync"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

// Streams is the set of a node's open Raft streams. It exists before the Transport, because the
// peers through which that dials must be able to close them. The zero value is empty.
type Streams struct {
	mu   sync.Mutex // guards the field below
	open map[*raftStream]struct{}
}

// Close closes the streams to and from a member. If except is not zero, it keeps those of the
// process with that boot ID.
func (all *Streams) Close(of member.Ref, except api.Nonce) {
	all.closeIf(func(s *raftStream) bool {
		return s.peer == of.Server() && (except == api.Nonce{} || s.boot != except)
	})
}

// closeIf closes the streams for which match returns true.
func (all *Streams) closeIf(match func(*raftStream) bool) {
	all.mu.Lock()
	open := slices.Collect(maps.Keys(all.open))
	all.mu.Unlock()
	for _, s := range open {
		if match(s) {
			s.Close()
		}
	}
}

func (all *Streams) add(s *raftStream) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.open == nil {
		all.open = make(map[*raftStream]struct{})
	}
	all.open[s] = struct{}{}
}

func (all *Streams) remove(s *raftStream) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.open, s)
}
