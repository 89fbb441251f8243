package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A token and an expiry do not show a change that was undone. A reads that "mutex" is missing. B
// creates "mutex", writes "a", and deletes "mutex". A's write then finds "mutex" missing again. So
// a value hold leaves a trace when it ends or its expiry is set, for api.Write.Since.
//
// # Safety
//
// Invariant: a Write with Since fails if its name has had such a change in that entry or later.
//
// Assumptions:
//
//   - Every such change leaves a trace. Enforced by State.beforeGrantEnds and State.moveEnd.
//   - A dropped trace counts for every name. Enforced by State.lastTraces.

// traces are the latest changes of value holds.
type traces struct {
	recent  []trace   // oldest first; only appended to and cut at the front, so views share it
	dropped api.Index // of the newest trace that was dropped
	salt    uint64    // of the hashes, so that no client can choose a name that collides with another's
}

type trace struct {
	name  uint64 // a hash; a collision only makes a write fail
	index api.Index
	at    api.Instant
}

// leaveTrace records a change of a value hold.
func (s *State) leaveTrace(name string) {
	s.steps++
	t := &s.traces
	for len(t.recent) == tracesMax || len(t.recent) > 0 && s.now.Sub(t.recent[0].at) > traceTime {
		//fault:dropped-trace-is-forgotten skip
		t.dropped = t.recent[0].index
		t.recent = t.recent[1:]
	}
	if len(t.recent) == 0 {
		t.salt = s.chain
	}
	t.recent = append(t.recent, trace{codec.MixString(t.salt, name), s.applied, s.now})
}

// lastTraces returns the index of the last trace, by name hash, of the Writes that have Since. It
// reads the traces once, and only as far back as one of those asks.
func (s *State) lastTraces(writes []api.Write) (last map[uint64]api.Index) {
	t, oldest := &s.traces, s.applied+1
	for i := range writes {
		if w := &writes[i]; w.Since != 0 {
			if last == nil {
				last = make(map[uint64]api.Index)
			}
			last[codec.MixString(t.salt, w.Name)], oldest = t.dropped, min(oldest, w.Since)
		}
	}
	from := len(t.recent)
	for ; from > 0 && t.recent[from-1].index >= oldest; from-- {
		r := &t.recent[from-1]
		if index, wanted := last[r.name]; wanted {
			last[r.name] = max(index, r.index)
		}
	}
	s.steps += (len(t.recent) - from) / tracesPerStep
	return last
}

func codeTraces(x *codec.Coder[[]byte], t *traces) {
	codec.Number(x, &t.dropped)
	codec.Fixed(x, &t.salt)
	for i := range codec.Length(x, &t.recent, tracesMax) {
		codec.Fixed(x, &t.recent[i].name)
		codec.Number(x, &t.recent[i].index)
		codec.Number(x, &t.recent[i].at)
	}
}

// traces checks I15.
func (c *checker) traces() {
	before := trace{index: c.s.traces.dropped}
	for _, t := range c.s.traces.recent {
		if t.index < before.index || t.index > c.s.applied || t.at < before.at || t.at > c.s.now {
			c.broken("I15: a trace of entry %d is out of order", t.index)
		}
		before = t
	}
}
