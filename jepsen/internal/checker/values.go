package checker

import (
	"fmt"

	"github.com/lockd-io/lockd/jepsen/history"
)

// checkValues finds inspections that do not show the last stored value. (The model checks that only
// a holder can store.) ops is sorted by position. A store without a position might have taken
// effect at any time after its call, but not after a later holder's store.
func (w *witness) checkValues(h history.History, ops []*history.Op) {
	uncertain := make(map[string][]*history.Op) // by name
	for i := range h {
		if o := &h[i]; o.Kind == history.Store && (o.Indeterminate() || o.At == nil && o.Status == history.OK) {
			uncertain[o.Wants[0].Name] = append(uncertain[o.Wants[0].Name], o)
		}
	}
	last := make(map[string]*history.Op)
	for _, o := range ops {
		switch {
		case o.Status != history.OK:
		case o.Kind == history.Store:
			last[o.Wants[0].Name] = o
		case o.Kind == history.Inspect:
			stored := last[o.Name]
			if stored == nil {
				stored = &history.Op{Tokens: []uint64{0}}
			}
			for _, u := range uncertain[o.Name] {
				if stored.Value != o.Value && u.Value == o.Value && u.Call <= o.Return && u.Tokens[0] >= stored.Tokens[0] {
					stored, last[o.Name] = u, u // once it is seen, earlier values cannot return
				}
			}
			if stored.Value != o.Value {
				w.report(fmt.Sprintf("%s has the value %q, and %q was stored last", o, o.Value, stored.Value), stored, o)
			}
		}
	}
}
