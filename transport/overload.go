package transport

import (
	"fmt"
	"sync"
	"time"
)

// An overload remembers the latest time at which connections arrived faster than the port served
// them, because an operator looks only afterwards. It is safe for concurrent use.
type overload struct {
	mu               sync.Mutex // guards the fields below
	last             time.Time
	delayed, evicted int           // since the overload began
	longest          time.Duration // of the delays
}

// record notes an overload whose victims only the kernel knows.
func (o *overload) record() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.extendLocked()
}

// recordDelay notes a handshake that was queued for at least delayMin.
func (o *overload) recordDelay(waited time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.extendLocked()
	o.delayed++
	o.longest = max(o.longest, waited)
}

// recordEviction notes a connection that was closed because of PendingMax.
func (o *overload) recordEviction() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.extendLocked()
	o.evicted++
}

func (o *overload) extendLocked() {
	if time.Since(o.last) >= overloadMemory {
		o.delayed, o.evicted, o.longest = 0, 0, 0
	}
	o.last = time.Now()
}

// Overload describes a current or recent flood of connections, or returns "".
func (p *Port) Overload() string {
	o := &p.overload
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.last) >= overloadMemory {
		return ""
	}
	text := "connections arrived faster than the node could serve them, most recently at " +
		o.last.UTC().Format("15:04 UTC")
	if o.delayed > 0 {
		text += fmt.Sprintf("; TLS handshakes delayed: %d, by up to %v", o.delayed, o.longest.Round(time.Second/10))
	}
	if o.evicted > 0 {
		text += fmt.Sprintf("; connections dropped: %d", o.evicted)
	}
	return text
}
