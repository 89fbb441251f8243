package fsm

import "github.com/lockd-io/lockd/fsm/api"

// Timings describes the waits and holds that one entry has ended, in machine time. Like changes,
// they are not replicated and take no steps.
type Timings struct {
	// Granted counts the requests that were granted, with or without a wait.
	Granted int
	// Waits has the time in the queue for each of those that waited.
	Waits []api.Duration
	// Holds has one duration for each name that a holder no longer occupies. A hold includes its
	// re-entries, its conversions and its MinHold.
	Holds []api.Duration
}

// Timings returns the last entry's timings. They are valid until the next Apply.
func (s *State) Timings() Timings { return s.timings }

func (t *Timings) reset() { *t = Timings{Waits: t.Waits[:0], Holds: t.Holds[:0]} }
