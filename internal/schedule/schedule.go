// Package schedule evaluates the schedules of jobs. Only nodes do that: the state machine compares
// the resulting times, and clients need neither a cron parser nor a zone database.
//
// Expressions mean what they do to Debian's cron, since a slot at which cron does not tick would be
// a false alarm. That includes daylight saving time: see zone.go.
package schedule

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	cron "github.com/netresearch/go-cron"

	"github.com/lockd-io/lockd/fsm/api"
)

const (
	day = 24 * time.Hour
	// searchYears and specialDaysMax bound the search for a slot, which tests each L and # on each
	// day until the end of the adjacent year.
	searchYears    = 1
	specialDaysMax = 5

	syntax = cron.SecondOptional | cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow |
		cron.DomL | cron.DowNth | cron.DowLast | cron.DowOrDom | cron.StepWildcard | cron.LenientSteps
)

// ErrZone means that a schedule's time zone is not in this host's database.
var ErrZone = errors.New("unknown time zone")

// A Schedule is a parsed api.Schedule. It is immutable.
type Schedule struct {
	pattern  pattern
	zone     *time.Location
	periodic bool          // it keeps its pace when the clocks change, instead of its times of day
	within   time.Duration // 0 means the default
	series   uint64
}

// A pattern is a set of clock readings, as times in UTC. Its methods return the nearest one after
// or before a whole second, or the zero time.
type pattern interface {
	Next(time.Time) time.Time
	Prev(time.Time) time.Time
}

// An interval is the pattern of @every. It divides a day.
type interval time.Duration

func (i interval) Next(t time.Time) time.Time {
	return t.Truncate(time.Duration(i)).Add(time.Duration(i))
}

func (i interval) Prev(t time.Time) time.Time { return t.Add(-time.Second).Truncate(time.Duration(i)) }

// Parse parses a schedule. The error says what is wrong with the expression, or matches ErrZone.
func Parse(given api.Schedule) (*Schedule, error) {
	zone, err := loadZone(given.Zone)
	if err != nil {
		return nil, err
	}
	s := &Schedule{zone: zone, within: time.Duration(given.Within), series: given.Series()}
	expression := canonical(given.Expression)
	if text, found := strings.CutPrefix(expression, "@every "); found {
		return s, s.parseInterval(text)
	}
	return s, s.parseFields(expression)
}

func (s *Schedule) parseInterval(text string) error {
	every, err := time.ParseDuration(text)
	if err != nil || every <= 0 || every%time.Second != 0 || day%every != 0 {
		return errors.New("an interval must be whole seconds and divide a day, such as 15m or 24h")
	}
	s.pattern, s.periodic = interval(every), every <= time.Hour
	if s.within == 0 {
		s.within = 2 * day // an interval does not say when its ticks come, so the next slot ends the window
	}
	return nil
}

func (s *Schedule) parseFields(expression string) error {
	fields := strings.Fields(expression)
	if len(fields) != 5 && len(fields) != 6 || strings.Contains(expression, "=") {
		return errors.New("need five fields (minute, hour, day, month, weekday), or six with the second first")
	}
	// The search is bounded only if every field has a value, which the parser does not check.
	if slices.Contains(strings.Split(strings.Join(fields, ","), ","), "") {
		return errors.New("a list has an empty element")
	}
	parsed, err := cron.MustNewParser(syntax).WithMaxSearchYears(searchYears).Parse(expression)
	if err != nil {
		return err
	}
	spec, ok := parsed.(*cron.SpecSchedule)
	if !ok || len(spec.DomConstraints)+len(spec.DowConstraints) > specialDaysMax {
		return fmt.Errorf("at most %d days can use L or #", specialDaysMax)
	}
	spec.Location = time.UTC
	minute, hour := fields[len(fields)-5], fields[len(fields)-4]
	s.pattern, s.periodic = spec, minute[0] == '*' || hour[0] == '*'
	return nil
}

// canonical removes differences in spelling, so that "@daily" in a crontab and "0 0 0 * * *" in a
// program are one schedule. Its result is part of a command's hash, so it must never change.
func canonical(expression string) string {
	fields := strings.Fields(expression)
	switch {
	case len(fields) == 6 && fields[0] == "0":
		fields = fields[1:]
	case len(fields) == 2 && fields[0] == "@every":
		if every, err := time.ParseDuration(fields[1]); err == nil {
			fields[1] = formatInterval(every)
		}
	}
	expression = strings.Join(fields, " ")
	switch expression {
	case "@hourly":
		return "0 * * * *"
	case "@daily", "@midnight":
		return "0 0 * * *"
	case "@weekly":
		return "0 0 * * 0"
	case "@monthly":
		return "0 0 1 * *"
	case "@yearly", "@annually":
		return "0 0 1 1 *"
	}
	return expression
}

// formatInterval omits trailing units that are zero.
func formatInterval(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}
