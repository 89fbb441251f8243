package server

import "slices"

// experimentalMark begins the help of a metric that can change in a minor release.
const experimentalMark = "Experimental. "

// stableMetrics returns the metrics that the alerts and the dashboard in packaging/monitoring use.
// None can leave this list.
func stableMetrics() []string {
	return []string{
		"lockd_applied_index",
		"lockd_build_info",
		"lockd_certificate_expiry_timestamp_seconds",
		"lockd_client_certificate_expiry_timestamp_seconds",
		"lockd_commands_total",
		"lockd_commit_index",
		"lockd_disk_free_bytes",
		"lockd_disk_low",
		"lockd_expired_total",
		"lockd_findings",
		"lockd_grants",
		"lockd_hold_seconds",
		"lockd_inbox_refused_total",
		"lockd_job_deadline_timestamp_seconds",
		"lockd_job_hung",
		"lockd_job_misconfigured",
		"lockd_jobs_hidden",
		"lockd_leader",
		"lockd_leader_changes_total",
		"lockd_log_write_seconds",
		"lockd_machine_time_uncounted_seconds_total",
		"lockd_mirror_redis_up",
		"lockd_pending_refused_total",
		"lockd_proposal_seconds",
		"lockd_ready",
		"lockd_responses_total",
		"lockd_sessions",
		"lockd_stuck_lock_held_seconds",
		"lockd_wait_seconds",
		"lockd_waiters",
	}
}

// helpOf returns a metric's help, marked unless the metric is stable.
func helpOf(name, help string) string {
	if slices.Contains(stableMetrics(), name) {
		return help
	}
	return experimentalMark + help
}
