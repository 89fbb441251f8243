// Package schedule evaluates the schedules of jobs. Only nodes do that: the state machine compares
// the resulting times, and clients need no cron parser.
//
// Debian's cron is the reference, but other schedulers tick too. Where they disagree by design on
// whether a time exists, its slot is optional: it runs if a tick comes, and is not missed if none
// does. That concerns clock changes (clock.go), and Sunday in a weekday such as 1/2.
package schedule

import (
	"errors"
	"fmt"
	"strings"
	"time"

	cron "github.com/netresearch/go-cron"

	"github.com/lockd-io/lockd/fsm/api"
)

const (
	day = 24 * time.Hour
	// searchYears and specialDaysMax bound the search for a slot, which tests each L, W and # on
	// each day until the end of the adjacent year.
	searchYears    = 1
	specialDaysMax = 5

	syntax = cron.Second | cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow |
		cron.DomL | cron.DomW | cron.DowNth | cron.DowLast | cron.LenientSteps
)

var (
	errFields = errors.New("need five fields (minute, hour, day, month, weekday), or six with the second first")
	errDays   = errors.New("it restricts both the day of the month and the weekday, which schedulers combine " +
		`differently: set the job's days to "either" or "both"`)
)

// A Schedule is a parsed api.Schedule. It is immutable.
type Schedule struct {
	pattern  pattern
	agreed   pattern // the part of pattern that all schedulers have; nil means all of it
	zone     *time.Location
	series   api.Series
	periodic bool          // it keeps its pace when the clocks change, instead of its times of day
	window   time.Duration // 0 means the default
}

// A pattern is a set of clock readings, as times in UTC. Its methods return the nearest one after
// or before a whole second, or the zero time.
type pattern interface {
	Next(time.Time) time.Time
	Prev(time.Time) time.Time
}

func matches(p pattern, reading time.Time) bool {
	return p.Next(reading.Add(-time.Second)).Equal(reading)
}

// An interval is the pattern of @every. It divides a day.
type interval time.Duration

func (i interval) Next(t time.Time) time.Time {
	return t.Truncate(time.Duration(i)).Add(time.Duration(i))
}

func (i interval) Prev(t time.Time) time.Time { return t.Add(-time.Second).Truncate(time.Duration(i)) }

// parse parses a canonical schedule for a client that had the given offset at a time.
func parse(given api.Schedule, at api.WallTime, offset api.Offset) (*Schedule, error) {
	zone, err := chooseZone(given.TZ, at, offset)
	if err != nil {
		return nil, err
	}
	s := &Schedule{zone: zone, series: given.Series(), window: time.Duration(given.Window)}
	switch fields := strings.Fields(given.Expression); {
	case given.Expression == "@reboot":
		return nil, errors.New("@reboot has no scheduled times: run it without a schedule")
	case len(fields) > 0 && fields[0] == "@every":
		return s, s.parseInterval(strings.Join(fields[1:], " "))
	case strings.HasPrefix(given.Expression, "@"):
		return nil, errors.New("the names are @hourly, @daily, @weekly, @monthly, @yearly and @every")
	default:
		return s, s.parseFields(fields, given.Days)
	}
}

func (s *Schedule) parseInterval(text string) error {
	every, err := time.ParseDuration(text)
	if err != nil || every <= 0 || every%time.Second != 0 || day%every != 0 {
		return errors.New("an interval must be whole seconds and divide a day, such as 15m or 24h")
	}
	s.pattern, s.periodic = interval(every), every <= time.Hour
	if s.window == 0 {
		s.window = 2 * day // an interval does not say when its ticks come, so the next slot ends the window
	}
	return nil
}

func (s *Schedule) parseFields(texts []string, days api.Days) error {
	f, ok := fieldsOf(texts)
	if !ok {
		return errFields
	}
	spec, err := f.parse(0)
	switch {
	case err != nil:
		return f.explain()
	case len(spec.DomConstraints)+len(spec.DowConstraints) > specialDaysMax:
		return fmt.Errorf("at most %d days can use L, W or #", specialDaysMax)
	case f.restrictsBothDays() && days != api.DaysEither && days != api.DaysBoth:
		return errDays
	}
	spec.DowOrDom = days == api.DaysEither
	s.pattern, s.periodic = spec, f.isPeriodic(spec)

	// The weekdays 1/2 end on Friday for gocron, and on Sunday for NestJS.
	if strings.Contains(f[weekdays], "/") {
		if agreed, err := f.parse(cron.DowStepToSaturday); err == nil && agreed.Dow != spec.Dow {
			agreed.DowOrDom = spec.DowOrDom
			s.agreed = agreed
		}
	}
	return nil
}
