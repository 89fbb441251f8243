package api

import "github.com/lockd-io/lockd/fsm/internal/codec"

// A Calendar is a job's schedule, and what became of its slots and its ticks.
type Calendar struct {
	Schedule  Schedule // the one by which the job is late; its Expression is "" if there is none
	FirstSlot WallTime // earlier slots precede that schedule's adoption, and cannot be missed
	// Declared is when JobDeclare or JobSchedule last set the schedule.
	Declared WallTime
	// Ticked and Offset are the Tick.At and Tick.Offset that last came with the schedule.
	Ticked WallTime
	Offset Offset

	Done        Slot     // the latest slot that has succeeded
	DoneStarted WallTime // when that slot's run started
	// Missed is a slot that an earlier schedule has missed since the last success, or 0.
	Missed  WallTime
	Results []SlotResult // of the latest SlotsKept slots in which a run has ended, in order
	Streaks []Streak     // of the latest StreaksKept schedules that have ticked

	// TurnedAway is the latest valid tick that found its slot neither done nor in progress, and yet
	// did not run. A success clears it.
	TurnedAway Refusal
	// Rejected is the latest tick or declaration that got StatusBadTick. The success of a later
	// slot clears it, and so does evidence that its cause is fixed.
	Rejected Refusal
}

// A SlotResult is a slot's success, or otherwise the result of its last run.
type SlotResult struct {
	Slot
	Result   RunResult
	Attempts uint8 // how often its work was started, up to 255
}

// A Streak is a period in which one schedule's ticks have arrived for every slot.
type Streak struct {
	Schedule Schedule
	Began    WallTime // the time of its first tick
	Last     WallTime // the slot of its latest tick
	Until    WallTime // when the window of its next slot ends, and without a tick the streak
}

// A Refusal is the trace of a tick that did not run. Its Verdict is 0 if there is none.
type Refusal struct {
	TickResult
	At    WallTime // by the node's clock
	Host  string
	Count uint32 // how many ticks in a row have had this verdict
}

// Inherits reports whether the last success counts for a later slot of another schedule. It does
// up to its own start, so that a change of schedule does not repeat the work.
func (c *Calendar) Inherits(s Slot) bool {
	return !s.Series.Equal(c.Done.Series) && c.Done.At < s.At && s.At <= c.DoneStarted
}

// Alternation returns two schedules that have both been ticking for longer than a deployment takes,
// and are both expected to tick again.
func (c *Calendar) Alternation(now WallTime) (a, b Schedule, found bool) {
	for i, first := range c.Streaks {
		for _, second := range c.Streaks[i+1:] {
			overlap := Duration(min(first.Last, second.Last) - max(first.Began, second.Began))
			if overlap > RolloutMax && now < min(first.Until, second.Until) {
				return first.Schedule, second.Schedule, true
			}
		}
	}
	return Schedule{}, Schedule{}, false
}

// CodeCalendar encodes or decodes a calendar.
func CodeCalendar[T string | []byte](x *codec.Coder[T], c *Calendar) {
	CodeSchedule(x, &c.Schedule)
	codec.Signed(x, &c.FirstSlot)
	codec.Signed(x, &c.Declared)
	codec.Signed(x, &c.Ticked)
	codeOffset(x, &c.Offset)
	CodeSlot(x, &c.Done)
	codec.Signed(x, &c.DoneStarted)
	codec.Signed(x, &c.Missed)
	for i := range codec.Length(x, &c.Results, SlotsKept) {
		CodeSlot(x, &c.Results[i].Slot)
		codec.Number(x, &c.Results[i].Result)
		codec.Number(x, &c.Results[i].Attempts)
	}
	for i := range codec.Length(x, &c.Streaks, StreaksKept) {
		streak := &c.Streaks[i]
		CodeSchedule(x, &streak.Schedule)
		codec.Signed(x, &streak.Began)
		codec.Signed(x, &streak.Last)
		codec.Signed(x, &streak.Until)
	}
	codeRefusal(x, &c.TurnedAway)
	codeRefusal(x, &c.Rejected)
}

func codeRefusal[T string | []byte](x *codec.Coder[T], r *Refusal) {
	codec.Number(x, &r.Count)
	if r.Count == 0 {
		return
	}
	codeTickResult(x, &r.TickResult)
	codec.Signed(x, &r.At)
	x.Text(&r.Host, LabelSizeMax)
}

// Encode returns the calendar as a node sends it to a client, or nil if the job has had no tick.
func (c *Calendar) Encode() []byte {
	if c.Schedule.Expression == "" && c.Rejected.Count == 0 && len(c.Results) == 0 {
		return nil
	}
	var x codec.Coder[[]byte]
	CodeCalendar(&x, c)
	return x.Out
}

// DecodeCalendar is the inverse of Calendar.Encode. A malformed calendar is zero.
func DecodeCalendar(encoded []byte) (c Calendar) {
	x := codec.Coder[[]byte]{In: encoded, Reads: true}
	CodeCalendar(&x, &c)
	if x.Bad {
		return Calendar{}
	}
	return c
}
