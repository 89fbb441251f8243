package api

import (
	"strconv"

	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A Schedule says when a job runs. The state machine only compares it: nodes evaluate it.
type Schedule struct {
	Expression string // cron's; "" if there is no schedule
	TZ         string // an IANA time zone; "" if the client cannot tell which
	Days       Days
	Window     Duration // the length of a slot's window; 0 means the default
	// Rules is a hash of the zone's offsets, which its aliases share, or 0. The node that receives
	// the command sets it, so it is not part of Command.Hash.
	Rules uint64
}

// Days says what an expression means that restricts both the day of the month and the weekday.
// Schedulers disagree on that. Its values are part of the wire and log formats.
type Days uint8

// A node replaces Days with 0 if it makes no difference, and otherwise rejects 0 and resolves
// DaysCron.
const (
	_          Days = iota
	DaysEither      // one of the fields must match
	DaysBoth        // both must match
	DaysCron        // as in Debian's cron: both if one of them begins with *, and otherwise either
)

// A Series identifies a schedule's slots, whatever a zone database makes of them. Compare it with
// Equal.
type Series struct {
	Expression, TZ uint64 // hashes of the expression with its Days, and of the zone's name
	Rules          uint64 // see Schedule
}

// Series returns the schedule's series.
func (s Schedule) Series() Series {
	return Series{codec.MixString(uint64(s.Days), s.Expression), codec.MixString(0, s.TZ), s.Rules}
}

// Equal reports whether two series have the same expression and zone. A zone has several names, and
// different rules on a node with an older database, so either suffices.
func (s Series) Equal(o Series) bool {
	return s.Expression == o.Expression && (s.TZ == o.TZ || s.Rules != 0 && s.Rules == o.Rules)
}

// SameSlots reports whether two schedules differ at most in their windows and their zones' names.
func (s Schedule) SameSlots(o Schedule) bool { return s.Series().Equal(o.Series()) }

// String returns the quoted expression and the zone.
func (s Schedule) String() string {
	text := strconv.Quote(s.Expression)
	switch s.Days {
	case DaysEither:
		text += " (either day field)"
	case DaysBoth:
		text += " (both day fields)"
	default:
	}
	return text + " in " + s.TZ
}

// An Offset is a zone's distance from UTC at one moment, by a client's zone database.
type Offset struct {
	Seconds int32 // east of UTC
	Known   bool
}

// A Slot is one scheduled time of a job.
type Slot struct {
	At       WallTime
	Deadline WallTime // the end of the window in which a run can start; at most Next
	Next     WallTime // the following slot
	Series   Series
	// Optional marks a time that only some schedulers have, as in a repeated hour. It runs if a
	// tick arrives, and is not missed otherwise.
	Optional bool
}

// Covers reports whether a run for s counts for o: o is s, or lies in the first half of the gap
// after it. Hosts whose zone databases are an hour apart then still run a nightly job once.
func (s Slot) Covers(o Slot) bool {
	//fault:slot-covers-only-itself false
	if s.Series.Equal(o.Series) && s.At < o.At {
		return o.At-s.At < (s.Next-s.At)/2
	}
	return s.At == o.At
}

// Matches reports whether either slot covers the other.
func (s Slot) Matches(o Slot) bool { return s.Covers(o) || o.Covers(s) }

// IsWithheld reports whether a backend has emptied the slot's window, because it cannot tell how
// many attempts the slot has used.
func (s Slot) IsWithheld() bool { return s.Deadline <= s.At }

// CodeSchedule encodes or decodes a schedule.
func CodeSchedule[T string | []byte](x *codec.Coder[T], s *Schedule) {
	codeGivenSchedule(x, s)
	codec.Fixed(x, &s.Rules)
}

// codeGivenSchedule codes what does not depend on the node.
func codeGivenSchedule[T string | []byte](x *codec.Coder[T], s *Schedule) {
	x.Text(&s.Expression, ExpressionSizeMax)
	x.Text(&s.TZ, ZoneSizeMax)
	codec.Number(x, &s.Days)
	codec.Number(x, &s.Window)
}

func codeOffset[T string | []byte](x *codec.Coder[T], o *Offset) {
	x.Flag(&o.Known)
	seconds := int64(o.Seconds)
	codec.Signed(x, &seconds)
	if x.Reads {
		o.Seconds = int32(seconds)
		x.Check(int64(o.Seconds) == seconds)
	}
}

// CodeSlot encodes or decodes a slot.
func CodeSlot[T string | []byte](x *codec.Coder[T], s *Slot) {
	codec.Fixed(x, &s.At)
	codec.Fixed(x, &s.Deadline)
	codec.Fixed(x, &s.Next)
	codec.Fixed(x, &s.Series.Expression)
	codec.Fixed(x, &s.Series.TZ)
	codec.Fixed(x, &s.Series.Rules)
	x.Flag(&s.Optional)
}
