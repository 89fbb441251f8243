package wait

import "time"

// Beat is the shortest period of the work that an idle node or client repeats. Waking a Go process
// costs far more than most such work, so all of it should use Tick with a multiple of Beat.
const Beat = 250 * time.Millisecond

// tickSlack is the divisor of a period by which Tick can shorten it.
const tickSlack = 5

// origin is the phase of this process's ticks. It differs among processes, so that clients do not
// all contact a node at the same moment.
var origin = time.Now()

// Tick returns the delay before the next round of periodic work: at most period, and at least four
// fifths of it, even after a pause. Within five rounds, the delays end at multiples of period since
// the process started, so that loops with related periods share one wakeup.
func Tick(period time.Duration) time.Duration {
	// The virtual time of a test precedes origin, and needs no alignment.
	return tickAt(max(time.Since(origin), 0), period)
}

func tickAt(now, period time.Duration) time.Duration {
	if period <= 0 {
		return 0
	}
	return period - min(now%period, period/tickSlack)
}
