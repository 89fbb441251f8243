package history

import "time"

// GracePeriod is how long a Work keeps its lock after it has seen the loss, for TTLs up to 10 s.
const GracePeriod = int64(30 * time.Second)

// A Work is a function or a plain hold under an exclusive lock, and what linearizable reads showed
// of its grant. It has no max hold, and no operator revokes it. All times come from HostClock, and
// are 0 for what did not happen.
type Work struct {
	By    string `json:"by"`   // the client library
	Form  string `json:"form"` // such as "block" or "job"
	Token uint64 `json:"token"`

	// The function was running from From until at least To.
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Stopped is when the library had told the function to stop. Lost means that the cause was the
	// loss of its grant, and not a close.
	Stopped int64 `json:"stopped,omitempty"`
	Lost    bool  `json:"lost,omitempty"`
	// Work that checks its grant has seen a loss no earlier than Valid, and no later than Seen.
	Valid int64 `json:"valid,omitempty"`
	Seen  int64 `json:"seen,omitempty"`

	// Held is the start of the last read before To that showed the grant, and Gone is the end of
	// the first one that did not.
	Held int64 `json:"held,omitempty"`
	Gone int64 `json:"gone,omitempty"`
	// Expiry is the earliest time at which the service can have expired the grant's session, given
	// the requests that it has executed in that session.
	Expiry int64 `json:"expiry"`
	// Leaked means that the service still had the grant several TTLs after To, outages not counted.
	Leaked bool `json:"leaked,omitempty"`
	// Overstayed means the same after the end of the grace period.
	Overstayed bool `json:"overstayed,omitempty"`
}
