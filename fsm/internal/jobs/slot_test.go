package jobs

import (
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
)

// Reports can arrive late. If an old slot's success moved Done back, a finished slot would be due
// again.
func TestSlotsEndInAnyOrder(t *testing.T) {
	want := []api.SlotResult{
		{Slot: api.Slot{At: 1}, Result: api.RunOK}, {Slot: api.Slot{At: 2}, Result: api.RunFailed},
		{Slot: api.Slot{At: 3}, Result: api.RunOK}, {Slot: api.Slot{At: 4}, Result: api.RunFailed},
	}
	for _, order := range kit.Permutations(want...) {
		var j Job
		for _, r := range order {
			j.recordSlot(&api.Run{Slot: r.Slot, RunEnd: api.RunEnd{Result: r.Result}}, false)
		}
		if j.Done.At != 3 || !slices.Equal(j.Results, want) {
			t.Errorf("after %v: done up to %d with %v, want up to 3 with %v", order, j.Done.At, j.Results, want)
		}
	}
}
