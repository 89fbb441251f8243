package resp

import (
	"iter"
	"strings"
)

// A blockedTable holds the names that clients have found blocked, until they no longer are. See
// unblock.go.
type blockedTable struct {
	follower *follower // retained once per name

	mu      tableMutex // guards the contents of blocked
	blocked map[string]bool
}

func newBlockedTable(f *follower) *blockedTable {
	return &blockedTable{follower: f, blocked: make(map[string]bool)}
}

// add adds a name. It returns false if the name is present already, the table is full, or no change
// could ever remove the name.
func (s *blockedTable) add(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.follower.follow == nil || s.blocked[name] || len(s.blocked) == blockedNamesMax {
		return false
	}
	s.blocked[strings.Clone(name)] = true
	s.follower.retain()
	return true
}

// refresh reads a key, and removes its name unless it is blocked. It does both atomically:
// otherwise the name could be found blocked again in between, and that would be lost.
func (s *blockedTable) refresh(name string, read func(name string) seenKey) (k seenKey, wasBlocked bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k, wasBlocked = read(name), s.blocked[name]
	if wasBlocked && !k.blocked {
		delete(s.blocked, name)
		s.follower.release()
	}
	return k, wasBlocked
}

func (s *blockedTable) has(name string) bool { return lookUp(&s.mu, s.blocked, name) }

func (s *blockedTable) names() iter.Seq[string] { return walk(&s.mu, s.blocked) }
