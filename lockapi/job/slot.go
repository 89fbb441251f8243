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

// A SlotState says what became of a slot.
type SlotState string

// The states of a slot.
const (
	SlotOK      SlotState = "ok"
	SlotRunning SlotState = "running"
	SlotFailed  SlotState = "failed" // its last run has failed; until its deadline, a tick retries it
	SlotMissed  SlotState = "missed" // its window has ended, and no run has succeeded or failed
	SlotDue     SlotState = "due"    // the same, but its window is open
)
