package kubelockd

import (
	"time"

	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// A record is the mutex's stored value. Its LeaseDurationSeconds is the term.
type record struct {
	resourcelock.LeaderElectionRecord
	// Renewal makes each of a leader's records different: their times have only whole seconds.
	Renewal uint64 `json:"renewal"`
}

// An observation is the latest record that a candidate has read or written.
type observation struct {
	record
	raw   string
	since time.Time
}

// inTerm reports whether the record names a leader that might still be working.
func (o *observation) inTerm() bool {
	return o.HolderIdentity != "" && time.Since(o.since) < time.Duration(o.LeaseDurationSeconds)*time.Second
}
