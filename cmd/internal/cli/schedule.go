package cli

import (
	"errors"
	"time"
	_ "time/tzdata" // a node must know every zone, even in a container without a zone database

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/schedule"
	"github.com/lockd-io/lockd/internal/views/jobview"
)

// A Schedule is a job's schedule on the command line.
type Schedule struct {
	Expression string
	Zone       string
	Within     time.Duration
}

// AddFlags adds the flags other than the expression.
func (s *Schedule) AddFlags(command *cobra.Command) {
	flags := command.Flags()
	flags.StringVar(&s.Zone, "tz", "", "the schedule's time `zone`, such as Europe/Berlin (default: this host's)")
	flags.Var((*Duration)(&s.Within), "within",
		"how long after its time a slot can start (default: half the time to the next, from 2m to 3h)")
	flags.Lookup("tz").Annotations = map[string][]string{TypedOnly: {}}
	flags.Lookup("within").Annotations = map[string][]string{TypedOnly: {}} // see WithinVariable
}

// Check sets the default zone, and returns a usage error that says more than a node's would.
func (s *Schedule) Check() error {
	if s.Zone == "" {
		s.Zone = jobview.LocalZone()
	}
	tick := api.Tick{Schedule: api.Schedule{Expression: s.Expression, Zone: s.Zone, Within: api.Duration(s.Within)}}
	switch {
	case s.Zone == "":
		return Usagef("cannot tell the name of this host's time zone: add --tz, such as --tz Europe/Berlin")
	case !tick.Valid():
		return Usagef("invalid schedule, --tz or --within (%s)", api.LimitSchedule)
	}
	parsed, err := schedule.Parse(tick.Schedule)
	if err == nil {
		_, err = parsed.SlotOf(time.Now())
	}
	switch {
	case errors.Is(err, schedule.ErrZone):
		return Usagef("--tz: %w", err)
	case err != nil:
		return Usagef("invalid schedule %q: %w; for example, --schedule '0 3 1 * *' is 03:00 on the first of each month",
			s.Expression, err)
	}
	return nil
}

// Format formats a time in the zone of a schedule that has passed Check.
func (s *Schedule) Format(t time.Time) string {
	if zone, err := time.LoadLocation(s.Zone); err == nil {
		t = t.In(zone)
	}
	return jobview.FormatSlot(t, time.Now().In(t.Location())) + t.Format(" MST")
}
