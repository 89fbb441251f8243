package job

import (
	"time"
)

// A Slot is one scheduled time of a job.
type Slot struct {
	At       time.Time
	Deadline time.Time // the end of the window in which a run can start
	State    SlotState
}

// A Refusal is the trace of a tick that did not run, although its slot was neither done nor in
// progress. Ticks by hand leave none.
type Refusal struct {
	Verdict Verdict
	Cause   string    // in words
	At      time.Time // when it arrived
	Host    string
	Count   int // how many ticks in a row have had this verdict
}

// A SlotState says what became of a slot.
type SlotState string

// The states of a slot.
const (
	SlotOK      SlotState = "ok"
	SlotRunning SlotState = "running"
	SlotFailed  SlotState = "failed" // a run has failed; until its deadline, a tick retries it
	SlotMissed  SlotState = "missed" // its window has ended, and no run has succeeded or failed
	SlotDue     SlotState = "due"    // the same, but its window is open
	// SlotSkipped has no run, and needs none: it began within an earlier run's Spec.MaxRun, or only
	// some schedulers have it, as in a repeated hour.
	SlotSkipped SlotState = "skipped"
)
