package schedule

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/require"
)

func resolve(expression, zone string, at time.Time) *api.Tick {
	tick := api.Tick{Schedule: api.Schedule{Expression: expression, Zone: zone}, At: wall(at)}
	c := api.Command{Job: &api.JobReport{Tick: &tick}}
	Resolve(&c)
	return c.Job.Tick
}

func TestSlots(t *testing.T) {
	const berlin = "Europe/Berlin"
	for _, c := range []struct{ expression, zone, tick, want string }{ // in UTC: the slot, its deadline, the next
		{"0 3 * * *", "UTC", "2027-01-05 02:59:58", "01-05 03:00, 01-05 06:00, 01-06 03:00"},
		{"0 3 * * *", "UTC", "2027-01-05 02:59:57", "01-04 03:00, 01-04 06:00, 01-05 03:00"},
		{"@hourly", "UTC", "2027-01-05 02:40:00", "01-05 02:00, 01-05 02:30, 01-05 03:00"},
		{"* * * * *", "UTC", "2027-01-05 02:40:00", "01-05 02:40, 01-05 02:41, 01-05 02:41"},
		{"0 3 L * *", "UTC", "2028-03-05 00:00:00", "02-29 03:00, 02-29 06:00, 03-31 03:00"},
		{"@yearly", "UTC", "2027-01-01 00:00:00", "01-01 00:00, 01-01 03:00, 01-01 00:00"},
		{"0 3 13 * 7", "UTC", "2027-01-11 00:00:00", "01-10 03:00, 01-10 06:00, 01-13 03:00"},
		{"0 3 */2 * sun", "UTC", "2027-01-11 00:00:00", "01-03 03:00, 01-03 06:00, 01-17 03:00"},
		{"30 2 * * *", berlin, "2027-03-28 01:00:00", "03-28 01:00, 03-28 04:00, 03-29 00:30"},
		{"30 2 * * *", berlin, "2027-10-31 01:30:00", "10-31 00:30, 10-31 03:30, 11-01 01:30"},
		{"30 * * * *", berlin, "2027-10-31 01:10:00", "10-31 00:30, 10-31 01:00, 10-31 01:30"},
		{"@every 24h", berlin, "2027-10-31 12:00:00", "10-30 22:00, 10-31 23:00, 10-31 23:00"},
		{"0 * * * *", berlin, "2040-12-31 12:10:00", "12-31 12:00, 12-31 12:30, 12-31 13:00"},
	} {
		at, err := time.Parse(time.DateTime, c.tick)
		require.NoError(t, err)
		slot := resolve(c.expression, c.zone, at).Slot
		var times []string
		for _, t := range []api.WallTime{slot.At, slot.Deadline, slot.Next} {
			times = append(times, time.Unix(0, int64(t)).UTC().Format("01-02 15:04"))
		}
		if got := strings.Join(times, ", "); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestInvalidSchedules(t *testing.T) {
	for _, expression := range []string{
		"0 3 * *", "61 3 * * *", "0 3 30 2 *", "@every 7h", "@every 48h", "@every 500ms", "@every 0s", "@reboot",
		"0,,30 3 * * *", "TZ=UTC 0 3 * * *", "0 3 L,L-1,L-2,L-3,L-4,L-5 * *",
	} {
		require.True(t, resolve(expression, "UTC", time.Now()).Invalid == api.TickBadExpression, expression)
	}
	for _, zone := range []string{"Local", "localtime", "Europe/Atlantis"} {
		require.True(t, resolve("@daily", zone, time.Now()).Invalid == api.TickBadZone, zone)
	}
}

func TestSpellingsAreOneSchedule(t *testing.T) {
	for a, b := range map[string]string{"@daily": "0  0 0 * * *", "@every 1h0m0s": "@every 60m"} {
		require.True(t, resolve(a, "Etc/UTC", time.Now()).SameSlots(resolve(b, "UTC", time.Now()).Schedule), a)
	}
}

// Whatever a client sends, the command stays valid, and its slot contains the tick.
func FuzzResolve(f *testing.F) {
	f.Add("*/5 2 L * fri#2", uint32(1_800_000_000))
	f.Add("@every 90m", uint32(1_806_760_000))
	f.Add(" ", uint32(1_800_000_000))
	f.Fuzz(func(t *testing.T, expression string, second uint32) {
		if expression == "" || !api.ValidText(expression, api.ExpressionSizeMax) {
			return
		}
		tick := resolve(expression, "Australia/Lord_Howe", time.Unix(int64(second), 0))
		require.True(t, len(tick.Expression) <= api.ExpressionSizeMax, "the command cannot be decoded")
		if s := tick.Slot; tick.Invalid == 0 &&
			(s.At > tick.At+api.WallTime(earlyMax) || s.Next <= tick.At || s.Deadline <= s.At || s.Deadline > s.Next) {
			t.Errorf("got %+v; want a slot that contains the tick", tick)
		}
	})
}
