package keyspace

import (
	"strconv"
	"strings"
)

// Placeholders are keys that the state machine creates for holders and waiters that have none.
// Requests cannot change them.

// placeholderMark starts a placeholder's ID under NAME/. A letter and a number follow.
const placeholderMark = "lockd-"

// PlaceholderKey returns the key for a lock's holder or waiter with this letter and number. Clients
// cannot create such a key.
func PlaceholderKey(name string, letter byte, number uint64) string {
	var b [20]byte
	return name + "/" + placeholderMark + string(letter) + string(strconv.AppendUint(b[:0], number, 10))
}

// isPlaceholder reports whether a key has the form that PlaceholderKey returns.
func isPlaceholder(key string) bool {
	id, marked := strings.CutPrefix(key[strings.LastIndexByte(key, '/')+1:], placeholderMark)
	return marked && len(id) > 1 && id[0] >= 'a' && id[0] <= 'z' && strings.Trim(id[1:], "0123456789") == ""
}

// AddPlaceholder creates a placeholder. key is a lock's name, or comes from PlaceholderKey.
func (s *State) AddPlaceholder(key, value string, at Revision) {
	s.put(&Pair{Key: key, Value: value, Created: at, Modified: at, Version: 1, Use: Placeholder}, nil)
}

// Remove deletes a placeholder.
func (s *State) Remove(key string, at Revision) {
	if p := s.get(key); p != nil {
		s.remove(p, at)
	}
}
