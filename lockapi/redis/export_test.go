package redis

import "time"

// PositionTTL and PollAfter expose positionTTL and pollAfter to tests.
var PositionTTL, PollAfter = &positionTTL, &pollAfter

// PingInterval exposes pingInterval to tests.
var PingInterval = &pingInterval

// Stall occupies b's mutex for a moment.
func Stall(b *Backend) {
	b.mu.Lock()
	defer b.mu.Unlock()
	time.Sleep(2 * time.Millisecond)
}

// AcquireScript exposes acquireScript to tests.
const AcquireScript = acquireScript
