package web

import "github.com/lockd-io/lockd/fsm/api"

// A blocker is an api.Blocker in JSON. It has durations, so that a client can show times by its own
// clock and in its own zone.
type blocker struct {
	Name string `json:"name"`
	Who  string `json:"who"`
	Why  string `json:"why,omitempty"`
	Role string `json:"role"`
	For  int64  `json:"for_ms"`
	Left int64  `json:"left_ms,omitempty"`
}

// newBlocker returns the blocker of a redacted result, or nil.
func newBlocker(r *api.Result) *blocker {
	b, ok := r.Blocker()
	if !ok {
		return nil
	}
	return &blocker{b.Name, b.Who, b.Why, b.Role.String(), int64(b.For / api.Millisecond), int64(b.Left / api.Millisecond)}
}

// size returns the bytes of its texts, or 0 for nil.
func (b *blocker) size() int {
	if b == nil {
		return 0
	}
	return len(b.Name) + len(b.Who) + len(b.Why)
}

// A blockedError is the error of an acquire, with who was in its way, or nil.
type blockedError struct {
	error
	by *blocker
}

func (e *blockedError) Unwrap() error { return e.error }
