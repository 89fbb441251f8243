package schedule

import (
	"fmt"
	"strings"
	"time"
)

// When the clocks change, cron(8) distinguishes two kinds of schedule:
//
//   - A time of day has one slot: when the clock first reaches it. If 02:30 is skipped, that is
//     03:00. If it is repeated, that is the first 02:30.
//   - A periodic schedule, whose minute or hour begins with *, has a slot whenever the clock shows
//     a matching time: none in a skipped hour, and twice as many in a repeated one.
//
// All times in this file are whole seconds.

// loadZone accepts only names that mean the same on every host, unlike "Local" and "localtime".
func loadZone(name string) (*time.Location, error) {
	if name != "" && name != "Local" && name[0] >= 'A' && name[0] <= 'Z' {
		if zone, err := time.LoadLocation(canonicalZone(name)); err == nil {
			return zone, nil
		}
	}
	return nil, fmt.Errorf("%w %q: use an IANA name, such as Europe/Berlin or UTC", ErrZone, name)
}

// canonicalZone gives UTC one name, because hosts and languages disagree on it.
func canonicalZone(name string) string {
	switch strings.TrimPrefix(name, "Etc/") {
	case "UTC", "UCT", "GMT", "Universal", "Zulu":
		return "UTC"
	}
	return name
}

// latest returns the last slot at or before t, or the zero time.
func (s *Schedule) latest(t time.Time) time.Time {
	if !s.periodic {
		return s.firstReached(s.pattern.Prev(s.highestReading(t).Add(time.Second)))
	}
	for limit := t.AddDate(-searchYears-1, 0, 0); t.After(limit); {
		reading := s.pattern.Prev(s.reading(t).Add(time.Second))
		if reading.IsZero() {
			break
		}
		changed, _ := t.In(s.zone).ZoneBounds()
		if slot := reading.Add(-s.offset(t)); !slot.Before(changed) {
			return slot
		}
		t = changed.Add(-time.Second)
	}
	return time.Time{}
}

// next returns the first slot after t, or the zero time.
func (s *Schedule) next(t time.Time) time.Time {
	if !s.periodic {
		return s.firstReached(s.pattern.Next(s.highestReading(t)))
	}
	limit := t.AddDate(searchYears+1, 0, 0)
	for t = t.Add(time.Second); t.Before(limit); {
		reading := s.pattern.Next(s.reading(t).Add(-time.Second))
		if reading.IsZero() {
			break
		}
		_, changes := t.In(s.zone).ZoneBounds()
		if !changes.IsZero() && !changes.After(t) {
			changes = t.Add(day) // Go 1.26 ends a leap year's last period a day early
		}
		if slot := reading.Add(-s.offset(t)); changes.IsZero() || slot.Before(changes) {
			return slot
		}
		t = changes
	}
	return time.Time{}
}

func (s *Schedule) offset(t time.Time) time.Duration {
	_, seconds := t.In(s.zone).Zone()
	return time.Duration(seconds) * time.Second
}

// reading returns what the zone's clock shows at t.
func (s *Schedule) reading(t time.Time) time.Time { return t.UTC().Add(s.offset(t)) }

// highestReading returns the latest time that the clock has shown by t.
func (s *Schedule) highestReading(t time.Time) time.Time {
	changed, _ := t.In(s.zone).ZoneBounds()
	if before := s.reading(changed.Add(-time.Second)); before.After(s.reading(t)) {
		return before
	}
	return s.reading(t)
}

// firstReached returns when the clock first shows a reading or jumps past it. Zero stays zero.
func (s *Schedule) firstReached(reading time.Time) time.Time {
	if reading.IsZero() {
		return reading
	}
	byOldOffset := reading.Add(-s.offset(reading.Add(-day)))
	byNewOffset := reading.Add(-s.offset(reading.Add(day)))
	for _, t := range []time.Time{byOldOffset, byNewOffset} {
		if s.reading(t).Equal(reading) {
			return t
		}
	}
	jumped, _ := byOldOffset.In(s.zone).ZoneBounds()
	return jumped
}
