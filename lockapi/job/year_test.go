//go:build !race

// Nothing here is concurrent, and the race detector would make it slow.

package job_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
	"github.com/lockd-io/lockd/lockapi/job/schedule"
)

// A yearJob is a schedule, and its meaning in code that shares nothing with package schedule.
type yearJob struct {
	name, lock, expression string
	matches                func(reading time.Time) bool

	slots     []time.Time // those that cron has reached
	successes map[int64]int
	down      bool // no host ticks in the latest slot
	wasDown   bool // or in the one before
}

func yearJobs() []*yearJob {
	at := func(t time.Time, hour, minute int) bool { return t.Hour() == hour && t.Minute() == minute }
	return []*yearJob{
		{name: "hourly", lock: "a", expression: "0 * * * *", matches: func(t time.Time) bool { return t.Minute() == 0 }},
		// Between them, these two times are skipped and repeated in each of the zones.
		{name: "early", lock: "b", expression: "30 1 * * *", matches: func(t time.Time) bool { return at(t, 1, 30) }},
		{name: "nightly", lock: "db", expression: "0 2 * * *", matches: func(t time.Time) bool { return at(t, 2, 0) }},
		{name: "weekdays", lock: "db", expression: "0 2 * * 1-5", matches: func(t time.Time) bool {
			return at(t, 2, 0) && t.Weekday() != time.Saturday && t.Weekday() != time.Sunday
		}},
		{name: "monthly", lock: "db", expression: "0 2 1 * *", matches: func(t time.Time) bool {
			return at(t, 2, 0) && t.Day() == 1
		}},
		{name: "last day", lock: "db", expression: "0 2 L * *", matches: func(t time.Time) bool {
			return at(t, 2, 0) && t.Add(day).Day() == 1
		}},
	}
}

// A year drives a state machine as three hosts and a node would.
type year struct {
	t          *testing.T
	zone       *time.Location
	state      *fsm.State
	began, now time.Time // by the node's clock
	seq        api.Seq
	seen       [4]api.EventID // by session
	jobOf      map[api.Seq]*yearJob
	granted    []api.Outcome
}

const yearStep = 30 * time.Minute

// TestYear lets three hosts, whose clocks differ by up to 30 s, tick for a year. Each slot succeeds
// exactly once, unless all hosts are down. The job needs attention from that slot's deadline until
// its next success, and at no other time.
func TestYear(t *testing.T) {
	for _, name := range []string{"Europe/Berlin", "America/New_York", "Australia/Lord_Howe"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			zone, err := time.LoadLocation(name)
			require.NoError(t, err)
			began := time.Date(2027, 3, 1, 12, 0, 0, 0, zone)
			end := began.AddDate(1, 0, 0)
			if testing.Short() {
				end = began.AddDate(0, 0, 36) // each zone changes its clocks once
			}
			y := &year{t: t, zone: zone, state: fsm.New(), began: began, now: began, jobOf: map[api.Seq]*yearJob{}}
			for host := range uint64(3) {
				y.apply(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: host + 1}, TTL: api.TTLMax})
			}
			y.runUntil(end)
		})
	}
}

func (y *year) runUntil(end time.Time) {
	jobs, rng := yearJobs(), rand.New(rand.NewPCG(1, 2))
	reached := y.reading(y.began)
	slots, missed := 0, 0
	for at := y.began; at.Before(end); at = at.Add(yearStep) {
		for _, j := range jobs {
			if j.isReached(reached, y.reading(at)) {
				j.slots = append(j.slots, at)
				optional := j.name == "hourly" && !y.reading(at).Equal(reached.Add(yearStep)) // missing it is no alarm
				j.wasDown, j.down = j.down, len(j.slots) > 1 && rng.IntN(8) == 0 && !optional
				slots++
				if j.down {
					missed++
				}
			}
		}
		if y.reading(at).After(reached) {
			reached = y.reading(at)
		}
		// Between a deadline and the next slot, a sample of the rounds is enough.
		isIdle := func(j *yearJob) bool { return j.name != "hourly" && !j.isOpen(at.Add(-yearStep)) && rng.IntN(10) > 0 }
		y.round(at, slices.DeleteFunc(slices.Clone(jobs), isIdle), rng)
	}
	require.NoError(y.t, y.state.Check())
	y.t.Logf("%d slots: %d succeeded once, and %d were missed and raised the alarm", slots, slots-missed, missed)
}

func (y *year) reading(t time.Time) time.Time {
	t = t.In(y.zone)
	return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), 0, 0, time.UTC)
}

// isReached catches up on skipped times, and repeats only the hourly job's.
func (j *yearJob) isReached(before, reading time.Time) bool {
	if j.name == "hourly" && j.matches(reading) {
		return true
	}
	for t := before.Add(yearStep); !t.After(reading); t = t.Add(yearStep) {
		if j.matches(t) {
			return true
		}
	}
	return false
}

func (j *yearJob) window() time.Duration {
	if j.name == "hourly" {
		return yearStep
	}
	return 3 * time.Hour
}

func (j *yearJob) isOpen(at time.Time) bool {
	return len(j.slots) > 0 && at.Sub(j.slots[len(j.slots)-1]) < j.window()
}

// round lets each host tick when its own clock shows at, whether or not that is a slot.
func (y *year) round(at time.Time, jobs []*yearJob, rng *rand.Rand) {
	for i, host := range rng.Perm(3) {
		y.now = at.Add(time.Duration(i-1) * 15 * time.Second)
		for _, j := range jobs {
			if !j.down || !j.isOpen(at) {
				y.tick(api.SessionID(host+1), j, at.Add(time.Duration(rng.IntN(1000))*time.Millisecond))
			}
		}
		if i == 1 { // exactly at the deadlines
			y.check(jobs, false)
		}
		if i == 2 || rng.IntN(2) == 0 {
			y.finishRuns()
		}
	}
	y.now = at.Add(yearStep - time.Minute)
	y.check(jobs, true)
	clear(y.jobOf)
}

func (y *year) tick(host api.SessionID, j *yearJob, clock time.Time) {
	y.jobOf[y.seq+1] = j
	y.apply(api.Command{
		Op: api.OpAcquire, Session: host, Wait: api.Forever, Owner: fmt.Sprint(y.seq),
		Specs: []api.LockSpec{{Name: j.lock, Kind: api.KindLock, Mode: api.Exclusive}},
		Job: &api.JobReport{Name: j.name, Tick: &api.Tick{
			Schedule: api.Schedule{Expression: j.expression, TZ: y.zone.String(), Window: api.Duration(j.window())},
			At:       api.WallTime(clock.UnixNano()),
		}},
	})
}

func (y *year) finishRuns() {
	for ; len(y.granted) > 0; y.granted = y.granted[1:] {
		o := y.granted[0]
		j := y.jobOf[o.Key.Seq]
		tick, _ := o.Result.Tick()
		if !j.isOpen(y.now) || int64(tick.Slot.At) != j.slots[len(j.slots)-1].UnixNano() {
			y.t.Fatalf("%v: %s runs for %v", y.now, j.name, time.Unix(0, int64(tick.Slot.At)))
		}
		if j.successes == nil {
			j.successes = map[int64]int{}
		}
		j.successes[int64(tick.Slot.At)]++
		end := &api.JobReport{End: api.RunEnd{Result: api.RunOK}}
		y.apply(api.Command{Op: api.OpRelease, Session: o.Key.Session, Grant: o.Result.Grant, Job: end})
	}
}

func (y *year) apply(c api.Command) {
	if c.Session != 0 {
		y.seq++
		c.Seen = y.seen[c.Session]
		c.Seq, c.Mark = y.seq, y.seq
	}
	backend.Admit(&c, schedule.Evaluate, backend.HostClock)
	c.Clock = api.WallTime(y.now.UnixNano())
	entry := &fsm.Entry{Now: api.Instant(max(0, y.now.Sub(y.began))), Commands: []api.Command{c}}
	for _, o := range y.state.Apply(y.state.Applied()+1, 0, entry) {
		tick, _ := o.Result.Tick()
		expected := []api.Status{api.StatusOK, api.StatusQueued, api.StatusNotDue}
		if !slices.Contains(expected, o.Result.Status) && tick.Verdict != api.TickClosed {
			y.t.Fatalf("%v: got %+v; want one of %v, or a closed window", y.now, o, expected)
		}
		if o.Event != 0 {
			y.seen[o.Key.Session] = o.Event
		}
		if _, isTick := o.Result.Tick(); isTick && o.Result.Status == api.StatusOK {
			y.granted = append(y.granted, o)
		}
	}
}

// check compares the alarms with what has happened. settled means that all runs have ended.
func (y *year) check(jobs []*yearJob, settled bool) {
	view := y.state.View()
	now := api.Stamp{Wall: api.WallTime(y.now.UnixNano()), At: view.Now()}
	for _, j := range jobs {
		late := false
		if len(j.slots) > 0 {
			n := j.successes[j.slots[len(j.slots)-1].UnixNano()]
			if n > 1 || settled && (n == 0) != j.down {
				y.t.Fatalf("%v: %s has succeeded %d times", y.now, j.name, n)
			}
			late = n == 0 && (j.wasDown || !j.isOpen(y.now))
		}
		v, _ := view.Job(j.name)
		if older := len(j.slots) - 3; older >= 0 { // the whole row of marks would take most of the time
			v.FirstSlot = max(v.FirstSlot, api.WallTime(j.slots[older].UnixNano()))
		}
		v.Slots, v.TZProblem = schedule.Slots(v.Job, now.Wall)
		if shown := jobview.FromView(v, now, false); shown.NeedsAttention != late {
			y.t.Fatalf("%v: %s is %s", y.now, j.name, jobview.Summary(&shown, y.zone))
		}
	}
}
