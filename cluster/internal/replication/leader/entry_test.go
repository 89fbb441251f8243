package leader

import (
	"testing"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// Commands bypass the queues only if none is queued and all fit into the entry's size and steps.
func TestCompose(t *testing.T) {
	const (
		room  = api.EntrySizeMax - entryTail
		cheap = entrySteps / fsm.CommandSteps
	)
	header := len(fsm.AppendEntryHeader(nil))
	for name, c := range map[string]struct {
		queued, commands, bytes int // bytes is their total size, or 0 for small commands
		direct                  bool
		items                   int
	}{
		"all steps":        {0, cheap, 0, true, cheap},
		"too many":         {0, cheap + 2, 0, false, cheap + 1},
		"behind a queue":   {1, 1, 0, false, 2},
		"certain to fit":   {0, 4, room - entryHeader, true, 4},
		"might not fit":    {0, 4, room - entryHeader + 1, false, 4},
		"fits exactly":     {0, 4, room - header, false, 4},
		"one byte too big": {0, 4, room - header + 1, false, 3},
	} {
		p, e := NewProposer(Options{}), new(proposal)
		for range c.queued {
			p.arrived.addRaw(write("a", 1, 0))
			p.queues.add(&p.arrived)
			p.arrived.reset()
		}
		for i := range c.commands {
			size := c.bytes / c.commands
			if c.bytes > 0 && i == c.commands-1 {
				overhead := len(write("a", 1, size)) - size
				size = c.bytes - len(p.arrived.raw) - overhead
			}
			p.arrived.addRaw(write("a", 1, size))
		}
		p.compose(e)
		if (len(e.queues) == 0) != c.direct || len(e.items) != c.items {
			t.Errorf("%s: %d commands, of which %d were queued", name, len(e.items), len(e.queues))
		}
	}
}
