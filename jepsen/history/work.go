package history

import "time"

// GracePeriod is how long a leader keeps its lock after it was told to stop, for TTLs up to 10 s.
const GracePeriod = int64(30 * time.Second)

// A Work is a function or a plain hold under an exclusive lock, and what linearizable reads showed
// of its grant. It has no max hold. All times come from HostClock, and are 0 for what did not
// happen.
type Work struct {
	By    string `json:"by"`   // the client library
	Form  string `json:"form"` // "block", "plain", "job" or "election"
	Token uint64 `json:"token"`

	// The function was running from From until at least To.
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Stopped is when the library had told the function to stop. Lost means that the cause was the
	// loss of its grant, and not a close.
	Stopped int64 `json:"stopped,omitempty"`
	Lost    bool  `json:"lost,omitempty"`
	// Failed is the end of the first check that failed, and Valid the start of the one before it.
	Valid  int64 `json:"valid,omitempty"`
	Failed int64 `json:"failed,omitempty"`
	// Passed is the start of the last check that passed, before any close.
	Passed int64 `json:"passed,omitempty"`

	// Succeeded means that the library returned the function's result, and reported no loss.
	Succeeded bool `json:"succeeded,omitempty"`

	// Held is the start of the last read before To that showed the grant, and Gone is the end of
	// the first one that did not.
	Held int64 `json:"held,omitempty"`
	Gone int64 `json:"gone,omitempty"`
	// Expiry is the earliest time at which the service can have expired the grant's session, given
	// the requests that it has executed in that session.
	Expiry int64 `json:"expiry"`
	// Leaked means that the service still had the grant several TTLs after To, outages not counted.
	Leaked bool `json:"leaked,omitempty"`
	// Overstayed means the same for a leader, after the end of its grace period.
	Overstayed bool `json:"overstayed,omitempty"`

	// An operator revoked the grant between Cut and Revoked, while the client could reach no node.
	Cut     int64 `json:"cut,omitempty"`
	Revoked int64 `json:"revoked,omitempty"`
	// Unaware is when the client last used the grant's session while that event was withheld.
	Unaware int64 `json:"unaware,omitempty"`
}

// IsLeader reports whether the work is a leader's term.
func (w *Work) IsLeader() bool { return w.Form == "election" }

// IsRevived reports whether a check has passed after one had failed.
func (w *Work) IsRevived() bool { return w.Failed != 0 && w.Passed > w.Failed }
