package leader

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// A countingOrigin counts the outcomes that are queued for a node, and those that were flushed.
type countingOrigin struct {
	queued, flushed int
	closed          bool
}

func (o *countingOrigin) Return(*api.Outcome, uint32, api.Index) bool {
	o.queued++
	return !o.closed
}

func (o *countingOrigin) Flush() { o.flushed = o.queued }

// A node gets a session's events until the session moves or ends, or the node's stream closes.
func TestEventsFollowTheirSession(t *testing.T) {
	p := &Proposer{sessionOrigins: make(map[api.SessionID]origin)}
	const stays, movesAway, movesHere, ends, closes, other = 1, 2, 3, 4, 5, 6
	nodes := [other + 1]countingOrigin{closes: {closed: true}}
	var events []api.Outcome
	for id := api.SessionID(stays); id < other; id++ {
		p.noteOrigin(id, &nodes[id])
		events = append(events, api.Outcome{Kind: api.OutcomeLoss, Key: api.Key{Session: id}})
	}
	events[ends-1].Kind = api.OutcomeEnded
	p.noteOrigin(movesAway, &nodes[other])
	p.noteOrigin(movesHere, nil)
	p.returnOutcomes(1, events, nil)
	p.returnOutcomes(2, events, nil)
	for id, want := range []int{stays: 2, ends: 1, closes: 1, other: 2} {
		if nodes[id].flushed != want {
			t.Errorf("node %d: %+v, want %d events", id, nodes[id], want)
		}
	}
}
