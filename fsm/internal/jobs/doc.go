// Package jobs keeps the state machine's record of jobs, and decides whether a scheduled one is
// due. It knows nothing of locks or queues: package fsm tells a [Table] when a grant begins and
// ends.
//
// A job is the history of a recurring task, such as a cron job. A run is one execution of it under
// one grant. Its start travels in the acquire and its end in the release or close, so the history
// costs no log entries. If the grant ends in any other way, so does the run, in the same entry.
//
//	job.go       a job and its runs; fsm/api/job.go has what readers see
//	tick.go      whether a tick is due; slot.go: what became of each slot
//	schedule.go  which schedule a job has
//	refusal.go   the trace of ticks that do not run
//	run.go       starting and ending runs, and OpJob
//	table.go     the table; eviction.go: its bound
//	codec.go     snapshots and backups
//
// # Safety
//
// Invariant: unless forced, no slot starts after its success or beyond its attempts, scheduled runs
// do not overlap (I13), and a slot that needed a run and got none makes a registered job late until
// a later one succeeds. That needs no timer: readers work it out (lockapi/job/jobview).
//
// Assumptions:
//
//   - A tick is still due when it is granted. Enforced by [Table.MayRun], and for the window by the
//     clients, because machine time stops in an outage (lockapi/job/jobclient/tick.go).
//   - Only a live client claims a slot. Enforced by [Machine.IsConnected], and by deadUsers in
//     lockapi/local. A silent host keeps its claim for a TTL, and its run then counts as failed.
//   - A confirmed report counts, even without its grant. Enforced by [Table.reportLate].
//   - The host's clock, which names the slot, is within minutes of its node's, and that is not far
//     behind the last success. Enforced by [tickFault] and [Job.objection].
//   - Hosts agree on slots and work. Enforced by [api.Slot.Covers] for zone databases. For the
//     rest, [api.Calendar.Alternation] and [Job.hasOtherWork] only raise an alarm.
//   - Every success is reported in time, the history survives, work ends with its grant, and the
//     nodes' clocks are right. Left to the user: "When something goes wrong" in
//     docs/reference/jobs.md.
package jobs
