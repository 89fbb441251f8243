// Package jobclient implements a client's rules for jobs: what it reports, and whether a granted
// run can still start. The session engine sends the reports.
//
// A tick has four steps, each where the facts for it are:
//
//  1. The client gives it the host's zone, time and offset ([TickOf], [Clock.Stamp]).
//  2. The node finds its slot (schedule.Evaluate, which backend.Admit calls).
//  3. The state machine decides from the job's history whether that slot is due: see
//     fsm/internal/jobs.
//  4. The client checks that the grant has arrived in time ([CheckWindow]).
//
// A [Pacer] decides when a job without a scheduler ticks.
package jobclient
