package advice

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// A position identifies a waiter in one lock's queue.
type position struct {
	turn api.WaiterID
	name string
}

// queues counts how often each lock was granted while a client waited for it.
type queues struct {
	granted recent[string, uint64]   // since the first observed wait
	begun   recent[position, uint64] // the value of granted when each wait began
	long    []longWait               // from the last scan
}

// A longWait is a lock's longest wait.
type longWait struct {
	name  string
	waits api.Duration
	fsm.Delay
	granted uint64 // grants to other clients since the wait began
}

func newQueues() queues {
	return queues{granted: newRecent[string, uint64](queuesMax), begun: newRecent[position, uint64](queuesMax)}
}

func (q *queues) add(c *api.Change) {
	switch c.Kind {
	case api.ChangeQueued:
		granted, known := q.granted.get(c.Name)
		if !known {
			q.granted.put(c.Name, 0)
		}
		q.begun.put(position{c.Turn, c.Name}, granted)
	case api.ChangeLeft:
		q.begun.remove(position{c.Turn, c.Name})
	case api.ChangeGranted:
		if granted, known := q.granted.get(c.Name); known {
			q.granted.put(c.Name, granted+1)
		}
	case api.ChangeEnded, api.ChangeExtended, api.ChangeLine, api.ChangeMessage:
		// No wait begins, ends or is overtaken.
	}
}

// scan finds the queues whose first waiter has waited at least waitMin, and is not a standby.
func (q *queues) scan(node *Node) error {
	var long []longWait
	for after, more := "", true; more; more = after != "" {
		if err := node.Look(func(v fsm.BriefView) {
			after = v.Queues(after, scanBatchSize, func(name string, waits api.Duration) {
				if waits >= waitMin {
					long = append(long, longWait{name: name, waits: waits})
				}
			})
		}); err != nil {
			return err
		}
		slices.SortFunc(long, func(a, b longWait) int {
			return cmp.Or(cmp.Compare(b.waits, a.waits), cmp.Compare(a.name, b.name))
		})
		long = long[:min(len(long), examinedMax)]
	}
	var listed []longWait
	for i := 0; i < len(long) && len(listed) < listMax; i++ {
		if err := node.Look(func(v fsm.BriefView) {
			if w := &long[i]; q.examine(v, w) && !w.isStandby() {
				listed = append(listed, *w)
			}
		}); err != nil {
			return err
		}
	}
	q.long = listed
	return nil
}

// examine completes w. It returns false if the wait has ended.
func (q *queues) examine(v fsm.BriefView, w *longWait) (waits bool) {
	w.Delay, waits = v.FirstDelay(w.name)
	if begun, known := q.begun.get(position{w.Waiter.Turn, w.name}); known {
		granted, _ := q.granted.get(w.name)
		w.granted = granted - min(begun, granted)
	}
	return waits
}
