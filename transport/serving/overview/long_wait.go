package overview

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/display"
)

// A longWait is the first wait in a lock's queue, if that has lasted at least longWaitMin.
type longWait struct {
	name  string
	waits api.Duration
	fsm.Delay
}

// readLongWaits returns the result of the last scan, or of a new one if that is due.
func (w *summarizer) readLongWaits(v fsm.BriefView) []Contention {
	if time.Since(w.scanned) >= scanInterval {
		w.longWaits = findLongWaits(v)
		w.scanned = time.Now()
	}
	return w.longWaits
}

// findLongWaits scans all queues, and describes the longest waits that are not a standby's.
func findLongWaits(v fsm.BriefView) (all []Contention) {
	var long []longWait
	v.Queues("", math.MaxInt, func(name string, waits api.Duration) {
		if waits >= longWaitMin {
			long = append(long, longWait{name: name, waits: waits})
		}
	})
	slices.SortFunc(long, func(a, b longWait) int {
		return cmp.Or(cmp.Compare(b.waits, a.waits), cmp.Compare(a.name, b.name))
	})
	for _, w := range long[:min(len(long), examinedMax)] {
		w.Delay, _ = v.FirstDelay(w.name) // the same view has just listed the queue
		if w.isStandby() {
			continue
		}
		problem, remedy := w.explain()
		all = append(all, Contention{Locks: []string{w.name}, Problem: problem, Remedy: remedy})
		if len(all) == longWaitsMax {
			break
		}
	}
	return all
}

func (w *longWait) explain() (problem, remedy string) {
	waiter := usertext.Line(display.Holder(display.OfWaiter(&w.Waiter)))
	waited := fmt.Sprintf("%s has waited for %q for %s", waiter, w.name, duration(w.waits))
	switch {
	case w.Waiter.Disconnected:
		return waited + ", and has disconnected", "check that client: its wait ends with its session"
	case w.Holder != nil && w.Holder.Held < longWaitMin: // it was granted during the wait
		return waited + ", while it went to other clients",
			"hold the lock for less time, or spread the work over several locks"
	case w.Holder != nil:
		remedy = "check that the holder is making progress"
		if w.Patient {
			remedy += ", unless the waiter is its standby"
		}
		return fmt.Sprintf("%s, and %s has held it for %s", waited, usertext.Line(display.Holder(w.Holder)),
				duration(w.Holder.Held)),
			remedy
	default:
		return waited + "; the lock is free, but the request needs other locks too",
			"check who holds those: the request blocks later waiters meanwhile"
	}
}

func duration(d api.Duration) string { return time.Duration(d).Round(time.Second).String() }
