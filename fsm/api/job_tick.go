package api

import "github.com/lockd-io/lockd/fsm/internal/codec"

// A Tick is a scheduler's request to run a job's current slot.
type Tick struct {
	Schedule
	At       WallTime // by the caller's clock
	Offset   Offset   // TZ's at At. If it is known, it wins over the node's zone database.
	Force    bool     // run even if the slot has succeeded, or its window has ended
	Attempts uint8    // how often the slot's work may be started; 0 means no limit
	// CatchUp marks a program's tick at its start, for which no scheduler has fired. It runs only a
	// slot that the job already expected, and waits behind a run that a deployment might yet stop.
	CatchUp bool
	// Work is a hash of what the tick would run, and Caller one of who asks, such as the host. One
	// caller's ticks for a slot must have the same Work. If that is 0, it is not checked.
	Caller, Work uint64

	// The node that receives the command sets Slot, or Invalid and Cause if it cannot evaluate the
	// schedule. Nodes can disagree, as during an update of their zones, so none is part of
	// Command.Hash.
	Slot    Slot
	Invalid Verdict
	Cause   string
}

// HashText returns a Tick.Caller or a Tick.Work for a description, or 0 for "".
func HashText(text string) uint64 {
	if text == "" {
		return 0
	}
	return codec.MixString(0, text) | 1
}

// A Verdict says whether a tick can run its job. Its values are part of the wire and log formats.
type Verdict uint8

// The verdicts are grouped by their Status.
const (
	_       Verdict = iota
	TickDue         // it runs, if it gets its locks

	TickDone     // its slot, or a later one, has succeeded
	TickClaimed  // a connected client runs its slot, or waits to
	TickSkipped  // its slot began during an earlier run, within that run's time limit
	TickPredates // the slot is older than the job's schedule, and the tick is late or a catch-up

	TickClosed    // its window has ended without a success
	TickExhausted // its slot has used up Tick.Attempts
	TickForgotten // the job was deleted while the tick waited

	TickOtherWork     // its caller has ticked this slot with other Tick.Work
	TickSkewed        // its time is more than TickSkewMax from the node's
	TickFuture        // the job's last successful slot is in the node's future
	TickBadExpression // the node cannot evaluate the expression
	TickBadTZ         // neither the node nor the client knows the zone
	verdictEnd
)

// String returns the verdict as it appears in JSON and test data.
func (v Verdict) String() string {
	if v == 0 || v >= verdictEnd {
		return "unknown"
	}
	return [...]string{
		TickDue: "due", TickDone: "done", TickClaimed: "claimed", TickSkipped: "skipped", TickPredates: "predates",
		TickClosed: "closed", TickExhausted: "exhausted", TickForgotten: "forgotten", TickOtherWork: "other_work",
		TickSkewed: "skewed", TickFuture: "future", TickBadExpression: "bad_expression", TickBadTZ: "bad_tz",
	}[v]
}

// Status returns the status of a tick that is refused with this verdict, or 0 for TickDue. Only
// StatusNotDue means that no work is left undone.
func (v Verdict) Status() Status {
	switch {
	case v == TickDue:
		return 0
	case v <= TickPredates:
		return StatusNotDue
	case v <= TickForgotten:
		return StatusBusy
	}
	return StatusBadTick
}

// VerdictNamed returns the verdict whose String is name, or 0.
func VerdictNamed(name string) Verdict {
	for v := Verdict(1); v < verdictEnd; v++ {
		if v.String() == name {
			return v
		}
	}
	return 0
}

// TickLead returns how early a timer can fire for a slot that is gap after the previous one.
func TickLead(gap Duration) Duration { return min(2*Second, gap/4) }

// IsFuture reports whether a slot is too far ahead of a node's clock for a correct node to have
// accepted a tick for it.
func IsFuture(slot, clock WallTime) bool { return Duration(slot-clock) > 2*TickSkewMax }

// A TickResult is the detail of a tick's final result.
type TickResult struct {
	Verdict Verdict
	Slot    Slot
	// With StatusBadTick:
	Given Schedule // the tick's
	Skew  Duration // by how much the tick was ahead of the node
	Cause string   // Tick.Cause
}

// DescribesTick reports whether a tick's result with this status has a TickResult.
func (s Status) DescribesTick() bool {
	return s == StatusOK || s == StatusBusy || s == StatusTimeout || s == StatusNotDue || s == StatusBadTick
}

// SetTick adds t to the result of a tick.
func (r *Result) SetTick(t TickResult) {
	var x codec.Coder[string]
	codeTickResult(&x, &t)
	r.body = string(x.Out)
}

// HasTick reports whether the result of an acquire or an OpJob has a TickResult.
func (r *Result) HasTick() bool { return r.body != "" && r.Status.DescribesTick() }

// Result returns the result of a tick that is refused with t.
func (t TickResult) Result() Result {
	r := Result{Status: t.Verdict.Status()}
	r.SetTick(t)
	return r
}

// Tick decodes the result of an acquire or an OpJob, and reports false if it is not a tick's.
func (r *Result) Tick() (TickResult, bool) {
	if !r.HasTick() {
		return TickResult{}, false
	}
	var t TickResult
	x := codec.Coder[string]{In: r.body, Reads: true}
	codeTickResult(&x, &t)
	return t, !x.Bad
}

func codeTickResult[T string | []byte](x *codec.Coder[T], t *TickResult) {
	codec.Number(x, &t.Verdict)
	CodeSlot(x, &t.Slot)
	CodeSchedule(x, &t.Given)
	codec.Signed(x, &t.Skew)
	x.Text(&t.Cause, CauseSizeMax)
}

// codeRequest codes what the client has sent.
func (t *Tick) codeRequest(x *codec.Coder[string]) {
	codeGivenSchedule(x, &t.Schedule)
	codec.Fixed(x, &t.At)
	codeOffset(x, &t.Offset)
	x.Flag(&t.Force)
	x.Flag(&t.CatchUp)
	codec.Number(x, &t.Attempts)
	codec.Fixed(x, &t.Caller)
	codec.Fixed(x, &t.Work)
}

func (t *Tick) code(x *codec.Coder[string]) {
	t.codeRequest(x)
	codec.Fixed(x, &t.Rules)
	CodeSlot(x, &t.Slot)
	codec.Number(x, &t.Invalid)
	x.Text(&t.Cause, CauseSizeMax)
}

// Valid reports whether the tick is within LimitSchedule.
func (t *Tick) Valid() bool {
	offset := Duration(t.Offset.Seconds) * Second
	return t.Expression != "" && t.At >= 0 && t.Window >= 0 && t.Window <= JobIntervalMax && t.Days <= DaysCron &&
		offset > -24*Hour && offset < 24*Hour && (!t.Force || !t.CatchUp) &&
		ValidText(t.Expression, ExpressionSizeMax) && ValidText(t.TZ, ZoneSizeMax) && len(t.Cause) <= CauseSizeMax
}
