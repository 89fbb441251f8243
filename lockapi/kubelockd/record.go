package kubelockd

import (
	"time"

	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// storeTimeMax limits the round trip of a renewal. The other candidates count the term from when
// the record changes, but the leader counts its deadline from when the response arrives.
const storeTimeMax = 2 * time.Second

// termOf returns how long a leader might work after it has started to store a renewal.
//
// client-go tells a lock only its LeaseDuration, rounded down to seconds. That must exceed
// RenewDeadline, which must exceed RetryPeriod, so their sum is less than twice as long.
func termOf(r resourcelock.LeaderElectionRecord) time.Duration {
	return 2*time.Duration(r.LeaseDurationSeconds+1)*time.Second + storeTimeMax
}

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
