// Package gocronlockd runs each job of gocron v2 on only one of several replicas.
//
// Prefer [NewTask]. It runs a job once per slot of its schedule, records the result, and cancels
// the job if its lock is lost. A missed slot raises an alarm in "lockd jobs".
//
// [Locker] and [Elector] apply to a whole scheduler, without a change to its jobs. But gocron tells
// them neither a job's schedule nor its result, so they record nothing, cannot cancel a job, and
// need a limit for the skew between the replicas' ticks. Use only one of the three for a job.
//
// gocron discards errors unless a job has listeners, so this package also logs the unexpected ones
// to slog.Default.
//
// Experimental: it can change or be removed in a minor release.
package gocronlockd
