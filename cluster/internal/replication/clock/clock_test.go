package clock

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

func TestClock(t *testing.T) {
	const ms, s = time.Millisecond, time.Second
	type step struct {
		op  string // advance, stamp, done
		now time.Duration
	}
	ticks := func(from, to time.Duration) []step {
		var all []step
		for at := from; at <= to; at += Interval {
			all = append(all, step{"advance", at})
		}
		return all
	}
	join := func(parts ...[]step) []step {
		var all []step
		for _, p := range parts {
			all = append(all, p...)
		}
		return all
	}
	for _, tt := range []struct {
		name      string
		steps     []step
		want      time.Duration // machine time after the steps, less the base
		uncounted time.Duration
	}{
		{"regular advances count everything", ticks(50*ms, 2*s), 2 * s, 0},
		{"a late advance within the bound counts fully", []step{{"advance", 100 * ms}}, 100 * ms, 0},
		{"T5: a stopped process counts countedMax at most, even before a tick",
			[]step{{"stamp", 9 * s}}, 100 * ms, 8900 * ms},
		{"T5: pauses of 0.9 s in each second", join(
			ticks(50*ms, 100*ms), []step{{"advance", 1 * s}},
			ticks(1050*ms, 1100*ms), []step{{"advance", 2 * s}},
		), 400 * ms, 1600 * ms},
		{"uncounted time is never added later", join([]step{{"advance", 5 * s}}, ticks(5050*ms, 6*s)), 1100 * ms, 4900 * ms},
		{"time does not run backwards", []step{{"advance", 100 * ms}, {"advance", 40 * ms}, {"advance", 100 * ms}},
			100 * ms, 0},
		{"time counts while an entry is in flight for less than a heartbeat timeout",
			join([]step{{"stamp", 0}}, ticks(50*ms, 600*ms), []step{{"done", 620 * ms}}), 620 * ms, 0},
		{"T4: the clock stops behind a stalled entry",
			join([]step{{"stamp", 0}}, ticks(50*ms, 6*s), []step{{"done", 6 * s}}), 700 * ms, 5300 * ms},
		{"T4: the stall ends between two advances; the rest of the interval is not counted either",
			join([]step{{"stamp", 0}}, ticks(50*ms, 700*ms), []step{{"done", 740 * ms}, {"advance", 750 * ms}}),
			710 * ms, 40 * ms},
		{"after the stall the clock continues", join(
			[]step{{"stamp", 0}}, ticks(50*ms, 2*s), []step{{"done", 2 * s}}, ticks(2050*ms, 3*s),
		), 1700 * ms, 1300 * ms},
		{"an entry that is proposed again is as old as its first proposal", join(
			[]step{{"stamp", 0}}, ticks(50*ms, 500*ms), []step{{"stamp", 500 * ms}}, ticks(550*ms, 2*s),
		), 700 * ms, 1300 * ms},
		{"the heartbeat timeout starts at the proposal, not at the last advance",
			join(ticks(50*ms, 1*s), []step{{"stamp", 1040 * ms}}, ticks(1050*ms, 3*s)), 1740 * ms, 1260 * ms},
	} {
		t.Run(tt.name, func(t *testing.T) {
			const base, origin = api.Instant(5 * api.Hour), 77 * time.Hour
			c := Start(Takeover{Time: base}, Reading{}, origin, 700*ms)
			for _, st := range tt.steps {
				before := c.reading.Time
				switch st.op {
				case "advance":
					c.Advance(origin + st.now)
				case "stamp":
					if got := c.Stamp(origin + st.now); got != c.reading.Time {
						t.Fatalf("stamp %d is not the time %d", got, c.reading.Time)
					}
				case "done":
					c.Done(0, 0, origin+st.now)
				}
				if c.reading.Time < before {
					t.Fatalf("time fell from %d to %d", before, c.reading.Time)
				}
			}
			if got := time.Duration(c.reading.Time.Sub(base)); got != tt.want {
				t.Errorf("counted %v, want %v", got, tt.want)
			}
			if c.uncounted != tt.uncounted {
				t.Errorf("uncounted %v, want %v", c.uncounted, tt.uncounted)
			}
		})
	}
}

// T6: a cluster has been idle for an hour, so its last entry, number 10, is an hour old.
//
//fault:stale-reading-continued
func TestStart(t *testing.T) {
	const logged, heard = api.Instant(60 * api.Second), api.Instant(api.Hour)
	for name, tt := range map[string]struct {
		heard Reading
		want  api.Instant
	}{
		"no reading":                           {Reading{}, logged},
		"from before the last entry":           {Reading{9, heard}, logged},
		"of the last entry's clock":            {Reading{10, heard}, heard},
		"of a takeover that added nothing":     {Reading{11, heard}, heard},
		"older than the last entry's own time": {Reading{10, logged - 1}, logged},
	} {
		c := Start(Takeover{Index: 12, Term: 3, Time: logged, LastStamped: 10}, tt.heard, 3*time.Hour, time.Second)
		if got := c.Advance(3 * time.Hour); got != tt.want {
			t.Errorf("%s: the clock starts at %d, want %d", name, got, tt.want)
		}
	}
}

// T7: a Reading names the takeover, and then its entries, but none that a later term has committed.
//
//fault:reading-names-late-entry
func TestReadingNamesItsOwnEntries(t *testing.T) {
	c := Start(Takeover{Index: 12, Term: 3}, Reading{}, 0, time.Second)
	for _, step := range []struct {
		index, want api.Index
		term        api.Term
	}{{0, 12, 0}, {14, 14, 3}, {13, 14, 3}, {17, 14, 5}} {
		c.Done(step.index, step.term, 0)
		if got := c.Reading().Index; got != step.want {
			t.Errorf("after entry %d of term %d, it names entry %d, want %d", step.index, step.term, got, step.want)
		}
	}
}

// Machine time never runs faster than real time, however often the clock is advanced.
func TestClockIsNeverFast(t *testing.T) {
	seed := uint64(1)
	random := func(n uint64) uint64 {
		seed ^= seed << 13
		seed ^= seed >> 7
		seed ^= seed << 17
		return seed % n
	}
	for range 2000 {
		c := Start(Takeover{}, Reading{}, 0, 700*time.Millisecond)
		now := time.Duration(0)
		for range 40 {
			step := time.Duration(random(uint64(120 * time.Millisecond)))
			if random(10) == 0 {
				step *= 30
			}
			from, at := c.reading.Time, now
			now += step
			switch random(3) {
			case 0:
				c.Advance(now)
			case 1:
				c.Stamp(now)
			default:
				c.Done(0, 0, now)
			}
			if counted := time.Duration(c.reading.Time.Sub(from)); counted > now-at {
				t.Fatalf("counted %v of %v", counted, now-at)
			}
		}
		if time.Duration(c.reading.Time)+c.uncounted != now {
			t.Fatalf("counted %v and %v uncounted are not the %v that passed", time.Duration(c.reading.Time), c.uncounted, now)
		}
	}
}
