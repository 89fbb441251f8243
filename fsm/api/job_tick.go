package api

import (
	"strconv"

	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A Schedule says when a job runs. The state machine only compares it: nodes evaluate it.
type Schedule struct {
	Expression string   // cron's; "" if there is no schedule
	Zone       string   // an IANA time zone
	Within     Duration // the length of a slot's window; 0 means the default
}

// SameSlots reports whether two schedules differ at most in their windows.
func (s Schedule) SameSlots(o Schedule) bool { return s.Expression == o.Expression && s.Zone == o.Zone }

// String returns the quoted expression and the zone.
func (s Schedule) String() string { return strconv.Quote(s.Expression) + " in " + s.Zone }

// A Slot is one scheduled time of a job.
type Slot struct {
	At       WallTime
	Deadline WallTime // the end of the window in which a run can start; at most Next
	Next     WallTime // the following slot
}

// A Tick is a scheduler's request to run a job's current slot.
type Tick struct {
	Schedule
	At       WallTime // by the caller's clock
	Replaces string   // another expression, which Schedule replaces if the job has it
	Force    bool     // run even if the slot has succeeded, or its window has ended

	// The node that receives the command sets Slot, or Invalid if it cannot evaluate the schedule.
	// Nodes can disagree, as during an update of their zones, so neither is part of Command.Hash.
	Slot    Slot
	Invalid Verdict
}

// A Verdict says whether a tick can run its job. Its values are part of the wire and log formats.
type Verdict uint8

// The verdicts up to TickClosed are ordinary. The others come with StatusBadTick.
const (
	_                 Verdict = iota
	TickDue                   // it runs, if it gets its locks
	TickDone                  // its slot, or a later one, has succeeded
	TickClaimed               // another tick runs its slot, or waits to
	TickClosed                // its slot's window has ended
	TickConflict              // the job has another schedule
	TickSkewed                // its time is more than TickSkewMax from the node's
	TickFuture                // the job's last successful slot is in the node's future
	TickBadExpression         // the node cannot evaluate the expression
	TickBadZone               // the node does not know the zone
	verdictEnd
)

// String returns the verdict as it appears in JSON and test data.
func (v Verdict) String() string {
	if v == 0 || v >= verdictEnd {
		return "unknown"
	}
	return [...]string{
		TickDue: "due", TickDone: "done", TickClaimed: "claimed", TickClosed: "closed", TickConflict: "conflict",
		TickSkewed: "skewed", TickFuture: "future", TickBadExpression: "bad_expression", TickBadZone: "bad_zone",
	}[v]
}

// Status returns the status of a tick that is refused with this verdict, or 0 for TickDue.
func (v Verdict) Status() Status {
	switch {
	case v == TickDue:
		return 0
	case v <= TickClosed:
		return StatusNotDue
	}
	return StatusBadTick
}

// IsFuture reports whether a slot is too far ahead of a node's clock for a correct node to have
// accepted a tick for it.
func IsFuture(slot, clock WallTime) bool { return Duration(slot-clock) > 2*TickSkewMax }

// A TickResult is the Body of a tick's final result.
type TickResult struct {
	Verdict Verdict
	Slot    Slot
	// With StatusBadTick:
	Given, Stored Schedule // the tick's and the job's
	Skew          Duration // by how much the tick was ahead of the node
}

// DescribesTick reports whether a tick's result with this status has a TickResult.
func (s Status) DescribesTick() bool {
	return s == StatusOK || s == StatusBusy || s == StatusTimeout || s == StatusNotDue || s == StatusBadTick
}

// Encode returns the Result.Body for t.
func (t TickResult) Encode() string {
	var x codec.Coder[string]
	t.code(&x)
	return string(x.Out)
}

// Tick decodes the result of an acquire or an OpJob, and reports false if it is not a tick's.
func (r *Result) Tick() (TickResult, bool) {
	if r.Body == "" || !r.Status.DescribesTick() {
		return TickResult{}, false
	}
	var t TickResult
	x := codec.Coder[string]{In: r.Body, Reads: true}
	t.code(&x)
	return t, !x.Bad
}

func (t *TickResult) code(x *codec.Coder[string]) {
	codec.Number(x, &t.Verdict)
	CodeSlot(x, &t.Slot)
	CodeSchedule(x, &t.Given)
	CodeSchedule(x, &t.Stored)
	codec.Signed(x, &t.Skew)
}

// CodeSchedule encodes or decodes a schedule.
func CodeSchedule[T string | []byte](x *codec.Coder[T], s *Schedule) {
	x.Text(&s.Expression, ExpressionSizeMax)
	x.Text(&s.Zone, ZoneSizeMax)
	codec.Number(x, &s.Within)
}

// CodeSlot encodes or decodes a slot. Its size is fixed, so setting it does not enlarge a command.
func CodeSlot[T string | []byte](x *codec.Coder[T], s *Slot) {
	codec.Fixed(x, &s.At)
	codec.Fixed(x, &s.Deadline)
	codec.Fixed(x, &s.Next)
}

// codeRequest codes what the client has sent.
func (t *Tick) codeRequest(x *codec.Coder[string]) {
	CodeSchedule(x, &t.Schedule)
	codec.Fixed(x, &t.At)
	x.Text(&t.Replaces, ExpressionSizeMax)
	x.Flag(&t.Force)
}

func (t *Tick) code(x *codec.Coder[string]) {
	t.codeRequest(x)
	CodeSlot(x, &t.Slot)
	codec.Number(x, &t.Invalid)
}

// Valid reports whether the tick is within LimitSchedule.
func (t *Tick) Valid() bool {
	return t.Expression != "" && t.Zone != "" && t.At >= 0 && t.Within >= 0 && t.Within <= JobIntervalMax &&
		ValidText(t.Expression, ExpressionSizeMax) && ValidText(t.Replaces, ExpressionSizeMax) &&
		ValidText(t.Zone, ZoneSizeMax)
}
