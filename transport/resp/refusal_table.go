package resp

import (
	"iter"
	"strings"
)

// A refusalTable holds the names that clients have found blocked, until they no longer are. See
// unblock.go.
type refusalTable struct {
	follower *follower // retained once per name

	mu      tableMutex // guards the contents of refused
	refused map[string]bool
}

func newRefusalTable(f *follower) *refusalTable {
	return &refusalTable{follower: f, refused: make(map[string]bool)}
}

// add adds a name. It returns false if the name is present already, the table is full, or no change
// could ever remove the name.
func (s *refusalTable) add(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.follower.follow == nil || s.refused[name] || len(s.refused) == refusedMax {
		return false
	}
	s.refused[strings.Clone(name)] = true
	s.follower.retain()
	return true
}

// refresh reads a key, and removes its name unless it is blocked. It does both atomically:
// otherwise the name could be blocked and refused again in between, and that refusal would be lost.
func (s *refusalTable) refresh(name string, read func(name string) seenKey) (k seenKey, wasRefused bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k, wasRefused = read(name), s.refused[name]
	if wasRefused && k.blocked == nil {
		delete(s.refused, name)
		s.follower.release()
	}
	return k, wasRefused
}

func (s *refusalTable) has(name string) bool { return lookUp(&s.mu, s.refused, name) }

func (s *refusalTable) names() iter.Seq[string] { return walk(&s.mu, s.refused) }
