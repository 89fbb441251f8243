package jobs

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/setting"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobclient"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
	"github.com/lockd-io/lockd/lockapi/job/schedule"
)

// A Schedule is a job's schedule on the command line.
type Schedule struct {
	Expression string
	TZ         string
	Window     time.Duration
}

// AddFlags adds the flags other than the expression.
func (s *Schedule) AddFlags(command *cobra.Command) {
	flags := command.Flags()
	flags.StringVar(&s.TZ, "tz", "",
		"the schedule's time `zone`, such as Europe/Berlin (default: this host's; required if TZ names another)")
	flags.Var((*cli.Duration)(&s.Window), "window",
		"how long after its time a slot can start (default: half the time to the next, from 2m to 3h)")
	flags.Lookup("tz").Annotations = map[string][]string{cli.TypedOnly: {}}
	flags.Lookup("window").Annotations = map[string][]string{cli.TypedOnly: {}}
}

// Spec returns the schedule as a job's, in the dialect of Debian's cron.
func (s *Schedule) Spec() job.Spec {
	return job.Spec{Schedule: s.Expression, TZ: s.TZ, Days: job.CronDays, Window: s.Window}
}

// Check sets the zone, unless it would have to guess, and returns a usage error that says more than
// a node's would.
func (s *Schedule) Check() error {
	if s.TZ = jobclient.ZoneOf(s.Expression, s.TZ); s.TZ == "" {
		if variable := otherZone(loadZone("/etc/localtime"), os.LookupEnv); variable != "" {
			return cli.Usagef("%s is not this host's time zone, and schedulers differ on which of them counts: "+
				"add --tz with the zone in which yours ticks; Debian's cron uses the host's", variable)
		}
		s.TZ = jobclient.LocalZone()
	}
	tick := api.Tick{Schedule: api.Schedule{
		Expression: s.Expression, TZ: s.TZ, Days: api.DaysCron, Window: api.Duration(s.Window),
	}}
	switch {
	case s.TZ == "":
		return cli.Usagef("cannot tell the name of this host's time zone: add --tz, such as --tz Europe/Berlin")
	case !tick.Valid():
		return cli.Usagef("invalid schedule, --tz or --window (%s)", api.LimitSchedule)
	}
	switch err := schedule.Check(tick.Schedule); {
	case errors.Is(err, schedule.ErrZone):
		return cli.Usagef("--tz: %w", err)
	case err != nil:
		return cli.Usagef("invalid schedule %s: %w; for example, --schedule '0 3 1 * *' is 03:00 on the first of each month",
			usertext.Quote(s.Expression), err)
	}
	return nil
}

// otherZone returns the environment variable, with its value, that names another zone than the
// host's, or "". host is nil if it has none, which means UTC.
func otherZone(host *time.Location, lookup func(string) (string, bool)) string {
	for _, name := range []string{"CRON_TZ", "TZ"} {
		value, isSet := lookup(name)
		if !isSet || value == "" && name == "CRON_TZ" {
			continue
		}
		if zone := loadZone(value); zone == nil || !jobclient.SameOffsets(zone, cmp.Or(host, time.UTC)) {
			return name + "=" + cli.Printable(value)
		}
	}
	return ""
}

// loadZone returns the zone of a name or a path, as in TZ, or nil.
func loadZone(name string) *time.Location {
	name = strings.TrimPrefix(name, ":")
	if name == "UTC0" {
		return time.UTC
	}
	if !filepath.IsAbs(name) {
		zone, _ := time.LoadLocation(name)
		return zone
	}
	data, _ := setting.ReadFile(name) // no data is no zone
	zone, _ := time.LoadLocationFromTZData(name, data)
	return zone
}

// Format formats a time in the zone of a schedule that has passed Check.
func (s *Schedule) Format(t time.Time) string {
	if zone, err := time.LoadLocation(s.TZ); err == nil {
		t = t.In(zone)
	}
	return jobview.FormatSlot(t, time.Now().In(t.Location())) + t.Format(" MST")
}
