package wait

import "time"

// Scaled returns the limit on an exchange between nodes that have this heartbeat timeout.
//
// A round trip between nodes takes at most a fifth of that timeout. So choose limit for round trips
// of 200 ms: it applies up to a heartbeat timeout of one second, and grows in proportion beyond.
func Scaled(limit, heartbeatTimeout time.Duration) time.Duration {
	const longest = time.Minute // that a node accepts; the value can come from the network
	//fault:limits-ignore-distance true
	if heartbeatTimeout <= time.Second {
		return limit
	}
	return time.Duration(float64(limit) * min(heartbeatTimeout, longest).Seconds())
}
