package script

import (
	"fmt"
	"testing"
)

func TestCommonWorkersDoNotDisplaceDedicatedOnes(t *testing.T) {
	for _, slots := range []map[string]*slot{{}, {sharedSlot: {}, briefSlot: {}, longSlot: {}, slowSlot: {}}} {
		r := &Runner{slots: slots}
		for i := range workersMax + 1 {
			identity := fmt.Sprint("app", i)
			name := r.slotName(identity, sharedSlot)
			if dedicated := name == identity; dedicated != (i < workersMax) {
				t.Errorf("%s gets the slot %q", identity, name)
			}
			slots[name] = new(slot)
		}
	}
}
