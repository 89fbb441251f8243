package advice

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/fsm"
)

// A place is that of a wait in the queue of one name.
type place struct {
	turn fsm.WaiterID
	name string
}

// queues count how often names were granted while somebody waited for them.
type queues struct {
	granted recent[string, uint64] // since the first wait that was seen
	begun   recent[place, uint64]  // what that was when a wait began
	long    []longWait             // those of the last look
}

// A longWait is the longest one for a name.
type longWait struct {
	name    string
	waits   fsm.Duration
	waiter  fsm.WaiterView
	holder  *fsm.HolderView // the first one; nil if nobody holds it, since the waiter needs other names, too
	granted uint64          // to others, since the wait began
}

func newQueues() queues {
	return queues{granted: newRecent[string, uint64](queuesMax), begun: newRecent[place, uint64](queuesMax)}
}

func (q *queues) add(c *fsm.Change) {
	switch c.Kind {
	case fsm.ChangeQueued:
		granted, known := q.granted.get(c.Name)
		if !known {
			q.granted.put(c.Name, 0)
		}
		q.begun.put(place{c.Turn, c.Name}, granted)
	case fsm.ChangeLeft:
		q.begun.remove(place{c.Turn, c.Name})
	case fsm.ChangeGranted:
		if granted, known := q.granted.get(c.Name); known {
			q.granted.put(c.Name, granted+1)
		}
	}
}

// look finds those who have waited for long: the first of each queue.
func (q *queues) look(node *Node) error {
	var long []longWait
	for after, more := "", true; more; more = after != "" {
		if err := node.Look(func(v fsm.BriefView) {
			after = v.Queues(after, lookAtOnce, func(name string, waits fsm.Duration) {
				if waits >= waitMin {
					long = append(long, longWait{name: name, waits: waits})
				}
			})
		}); err != nil {
			return err
		}
		slices.SortFunc(long, func(a, b longWait) int { return cmp.Or(cmp.Compare(b.waits, a.waits), cmp.Compare(a.name, b.name)) })
		long = long[:min(len(long), listMax)]
	}
	for i := range long {
		if err := node.Look(func(v fsm.BriefView) {
			if l := v.Summary(long[i].name, 1); len(l.Waiters) > 0 {
				long[i].waiter = l.Waiters[0]
				if len(l.Holders) > 0 {
					long[i].holder = &l.Holders[0]
				}
			}
		}); err != nil {
			return err
		}
	}
	q.long = slices.DeleteFunc(long, func(w longWait) bool { return w.waiter.Turn == 0 }) // it is over
	for i := range q.long {
		w := &q.long[i]
		if begun, known := q.begun.get(place{w.waiter.Turn, w.name}); known {
			granted, _ := q.granted.get(w.name)
			w.granted = granted - min(begun, granted)
		}
	}
	return nil
}
