package wholecluster

import (
	"slices"
	"time"

	"github.com/stretchr/testify/assert"
)

// Each announced or silent fault is a kind of its own. These kinds pool what is too rare for that.
const (
	grayKind    = "any gray fault" // or a stop that ok-to-stop has allowed during one
	distantKind = "any, at distant sites"
)

func kindOf(f fault) string {
	if slices.Contains(namesOf(announcedFaults, silentFaults), f.name) {
		return f.name
	}
	return grayKind
}

func namesOf(faults ...[]fault) (names []string) {
	for _, f := range slices.Concat(faults...) {
		names = append(names, f.name)
	}
	return names
}

// A cost is what one single fault has done to the clients.
type cost struct {
	kind       string
	gap, limit time.Duration // how long grants stopped, and the limit for that
	failedCall bool          // a client has lost a lock, or got another error
}

type costs []cost

// recordCost records what has happened since the last step. It fails the history if a client has
// lost a lock although its lease had time to spare.
func (w *world) recordCost(kind string, limit time.Duration) {
	if w.plan.distance >= distant {
		kind = distantKind
	}
	gap, errs := w.busy.takeGap(), w.takeErrors()
	w.logf("grants stopped for %v", gap.Round(time.Millisecond))
	if gap <= w.plan.harmlessGap() {
		assert.NoError(w.t, errs, "a short outage has cost a lock, or failed a call")
	}
	w.costs = append(w.costs, cost{kind: kind, gap: gap, limit: w.plan.limit(limit), failedCall: errs != nil})
}

func (all costs) ofKind(kind string) costs {
	return slices.DeleteFunc(slices.Clone(all), func(c cost) bool { return c.kind != kind })
}

// excessive counts the faults that have exceeded their limit, or failed a call.
func (all costs) excessive() (n int) {
	for _, c := range all {
		if c.gap > c.limit || c.failedCall {
			n++
		}
	}
	return n
}
