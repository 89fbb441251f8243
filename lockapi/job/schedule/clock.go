package schedule

import "time"

// A time of day has a slot when the clock first shows it or jumps past it, as in cron(8). If 02:30
// is skipped, that is 03:00. If it is repeated, that is the first 02:30.
//
// A periodic schedule (see fields.isPeriodic) also has slots when the clock repeats a time.
// Schedulers differ on what a change means for such a schedule, so its slot is optional unless the
// clock shows a matching time, and for the first time.
//
// All times in this file are whole seconds.

// latest returns the last slot at or before t, or the zero time.
func (s *Schedule) latest(t time.Time) time.Time {
	first := s.firstReached(s.pattern.Prev(s.highestReading(t).Add(time.Second)))
	// The clock can have repeated a match only in a period that began after that.
	for s.periodic && !first.IsZero() {
		began, _ := t.In(s.zone).ZoneBounds()
		if !began.After(first) || began.After(t) {
			break
		}
		if again := s.pattern.Prev(s.reading(t).Add(time.Second)).Add(-s.offset(t)); !again.Before(began) {
			return again
		}
		t = began.Add(-time.Second)
	}
	return first
}

// next returns the first slot after t, or the zero time.
func (s *Schedule) next(t time.Time) time.Time {
	first := s.firstReached(s.pattern.Next(s.highestReading(t)))
	for t = t.Add(time.Second); s.periodic && !t.IsZero() && t.Before(first); t = periodEnd(s.zone, t) {
		again := s.pattern.Next(s.reading(t).Add(-time.Second)).Add(-s.offset(t))
		if end := periodEnd(s.zone, t); !again.Before(t) && again.Before(first) && (end.IsZero() || again.Before(end)) {
			return again
		}
	}
	return first
}

// isOptional reports whether some schedulers lack a slot by design.
func (s *Schedule) isOptional(at time.Time) bool {
	reading, highest := s.reading(at), s.highestReading(at.Add(-time.Second))
	if s.agreed != nil && !matches(s.agreed, s.pattern.Prev(reading.Add(time.Second))) {
		return true
	}
	return s.periodic && (!reading.After(highest) || reading.Sub(highest) > time.Second && !matches(s.pattern, reading))
}

// delay returns how long after a slot a punctual tick can come. APScheduler and Celery start a
// skipped 02:30 when it would have been: at 03:30.
func (s *Schedule) delay(at time.Time) time.Duration {
	before := s.reading(at.Add(-time.Second))
	if s.reading(at).Sub(before) <= time.Second {
		return 0
	}
	if skipped := s.pattern.Next(before); skipped.Before(s.reading(at)) {
		return skipped.Sub(before) - time.Second
	}
	return 0
}

func (s *Schedule) offset(t time.Time) time.Duration { return offsetAt(s.zone, t) }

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
