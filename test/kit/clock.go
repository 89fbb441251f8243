package kit

import (
	"sync"
	"time"
)

// clockStepMax exceeds the interval at which an idle node reads its clock. Two steps are less than
// what the node takes for a pause.
const clockStepMax = 400 * time.Millisecond

// ClockWithoutStalls returns a monotonic clock that leaves out the host's stalls: it advances by at
// most clockStepMax from one reading to the next.
//
// A node that notices a pause rejects sessionless requests for a second, and leases run out
// meanwhile. Give this clock to a node on real sockets, unless the test is about pauses.
func ClockWithoutStalls() func() time.Duration {
	var (
		mu      sync.Mutex // guards read and elapsed
		read    = time.Now()
		elapsed time.Duration
	)
	return func() time.Duration {
		mu.Lock()
		defer mu.Unlock()
		now := time.Now()
		elapsed += min(now.Sub(read), clockStepMax)
		read = now
		return elapsed
	}
}
