package server

import (
	"math"
	"slices"
	"time"

	"github.com/lockd-io/lockd/lockapi/admin"
)

// stateCounts says whether the metrics of the replicated state are current.
type stateCounts struct {
	Confirmed bool    `gauge:"lockd_state_confirmed" help:"1 if a quorum has just confirmed this node's state. Otherwise the counts of locks, sessions and jobs are omitted."`
	Age       float64 `gauge:"lockd_state_age_seconds" help:"Time since a quorum confirmed this node's state; +Inf if none has since the node started."`
}

func stateCountsOf(c admin.Confirmation) stateCounts {
	if c.At.IsZero() {
		return stateCounts{Age: math.Inf(1)}
	}
	return stateCounts{Confirmed: c.Current, Age: time.Since(c.At).Seconds()}
}

// needsConfirmation reports whether a metric would mislead if the state is empty or old. A job's
// timestamps do not: old ones make it look late, so its alert keeps working during an outage.
func needsConfirmation(metric string) bool {
	return slices.Contains([]string{
		"lockd_sessions", "lockd_grants", "lockd_waiters", "lockd_etcd_keys", "lockd_etcd_leases",
		"lockd_jobs", "lockd_jobs_needing_attention", "lockd_jobs_hidden", "lockd_job_consecutive_failures",
		"lockd_job_running", "lockd_job_hung", "lockd_job_misconfigured", "lockd_stuck_lock_held_seconds",
	}, metric)
}
