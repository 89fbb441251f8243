package jobclient

import (
	"errors"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
)

// WithTZ gives a schedule without a time zone this process's, unless its scheduler is another
// process.
func WithTZ(s job.Spec) job.Spec {
	if s.Schedule != "" && s.TZ == "" && s.Process == nil {
		s.TZ = LocalZone()
	}
	return s
}

// TickOf returns a job's tick, still without a time, or nil if s says nothing about a schedule.
func TickOf(s job.Spec) *api.Tick {
	t := api.Tick{
		Schedule: api.Schedule{Expression: s.Schedule, TZ: s.TZ, Days: api.Days(s.Days), Window: api.Duration(s.Window)},
		Attempts: uint8(s.Attempts),
	}
	if t == (api.Tick{}) {
		return nil
	}
	t.TZ = fitOrSpoil(ZoneOf(s.Schedule, s.TZ), api.ZoneSizeMax)
	t.Expression = fitOrSpoil(t.Expression, api.ExpressionSizeMax)
	return &t
}

// A Clock gives ticks this host's time. The zero value is ready, and safe for concurrent use.
type Clock struct {
	zones sync.Map // of *time.Location, by name
}

// Stamp returns a report whose tick, if any, has the current time and offset. j can be nil.
func (c *Clock) Stamp(j *api.JobReport) *api.JobReport {
	if j == nil || j.Tick == nil {
		return j
	}
	report, tick := *j, *j.Tick
	zone := c.zone(tick.TZ)
	now := time.Now()
	tick.At = api.WallTime(now.UnixNano())
	if zone != nil {
		_, seconds := now.In(zone).Zone()
		tick.Offset = api.Offset{Seconds: int32(seconds), Known: true}
	}
	report.Tick = &tick
	return &report
}

// zone returns a time zone, or nil if this host does not know it. It reads each zone once, as the
// program's scheduler does, so the two still agree after an update of the zone database.
func (c *Clock) zone(name string) *time.Location {
	if known, found := c.zones.Load(name); found {
		return known.(*time.Location)
	}
	zone, err := time.LoadLocation(name)
	if err != nil || name == "" {
		return nil
	}
	c.zones.Store(name, zone)
	return zone
}

// IsStale reports whether a tick was rejected for its time after an outage or a pause had delayed
// it. The clocks might then be right, and the state machine cannot tell, because machine time stops
// too. The client ticks again.
func IsStale(err error, delay time.Duration) bool {
	e, is := errors.AsType[*backend.TickError](err)
	return is && delay > time.Duration(api.TickSkewMax)/2 && (e.Verdict == api.TickSkewed || e.Verdict == api.TickFuture)
}

// CheckWindow returns a TickError if a granted tick's window has ended, on the clock that chose its
// slot. The state machine cannot decide that: machine time stops in an outage, and the grant can be
// delayed on its way to the client.
func CheckWindow(t *api.Tick, slot api.Slot) error {
	if slot.Deadline == 0 || t.Force {
		return nil
	}
	//fault:late-tick-runs true
	if time.Now().Before(backend.TimeOf(slot.Deadline)) {
		return nil
	}
	return backend.NewTickError(api.TickResult{Verdict: api.TickDue, Slot: slot})
}

// AfterJoin returns the error of a tick during which the client has joined its fleet's next
// cluster. Any slot can predate the job there, even one whose run the restart has interrupted.
func AfterJoin(err error) error {
	if e, is := errors.AsType[*backend.TickError](err); is && e.Verdict == api.TickPredates {
		return backend.NewTickError(api.TickResult{Verdict: api.TickForgotten, Slot: e.Result().Slot})
	}
	return err
}

// EndsInLaterSlot reports whether a tick that did not fail was for a later slot than it began in.
// Each retry after an outage or a pause has the current time, because only the current slot can
// run. granted is the slot of the tick's grant, or zero if err says why it has none.
func EndsInLaterSlot(began, granted time.Time, err error) bool {
	slot := granted
	if e, is := errors.AsType[*backend.TickError](err); is && errors.Is(err, backend.ErrNotDue) {
		slot = e.Slot
	}
	return slot.Sub(began) > time.Duration(api.TickLead(api.Hour)) // the longest lead
}
