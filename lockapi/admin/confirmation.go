package admin

import "time"

// A Confirmation says whether a node's own state can be shown as the cluster's. The zero value
// describes a state that no quorum has confirmed since the node started.
type Confirmation struct {
	// Current reports that the node has a leader, and that At was a few seconds ago at most.
	Current bool
	// At is the latest time for which the state is known to include everything that the cluster had
	// acknowledged. It is zero if there is none.
	At time.Time
}
