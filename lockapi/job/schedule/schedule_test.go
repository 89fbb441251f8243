package schedule

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

const berlin = "Europe/Berlin"

func resolveTick(tick api.Tick) *api.Tick {
	return new(Evaluate(tick))
}

func resolve(expression, zone string, at time.Time) *api.Tick {
	given := api.Schedule{Expression: expression, TZ: zone, Days: api.DaysCron}
	return resolveTick(api.Tick{Schedule: given, At: wall(at)})
}

func utc(t *testing.T, text string) time.Time {
	at, err := time.Parse(time.DateTime, text)
	require.NoError(t, err)
	return at
}

// describe returns a slot's time, its deadline and the next slot, in UTC.
func describe(slot api.Slot) string {
	var parts []string
	for _, t := range []api.WallTime{slot.At, slot.Deadline, slot.Next} {
		parts = append(parts, timeOf(t).UTC().Format("01-02 15:04"))
	}
	if slot.Optional {
		parts = append(parts, "optional")
	}
	return strings.Join(parts, ", ")
}

func TestSlots(t *testing.T) {
	for _, c := range []struct{ expression, zone, tick, want string }{
		{"0 3 * * *", "UTC", "2027-01-05 02:59:58", "01-05 03:00, 01-05 06:00, 01-06 03:00"},
		{"0 3 * * *", "UTC", "2027-01-05 02:59:57", "01-04 03:00, 01-04 06:00, 01-05 03:00"},
		{"@hourly", "UTC", "2027-01-05 02:40:00", "01-05 02:00, 01-05 02:30, 01-05 03:00"},
		{"* * * * *", "UTC", "2027-01-05 02:40:00", "01-05 02:40, 01-05 02:41, 01-05 02:41"},
		{"0 3 L * *", "UTC", "2028-03-05 00:00:00", "02-29 03:00, 02-29 06:00, 03-31 03:00"},
		{"0 3 15W * *", "UTC", "2027-05-20 00:00:00", "05-14 03:00, 05-14 06:00, 06-15 03:00"},
		{"0 3 * * 5L", "UTC", "2027-02-01 00:00:00", "01-29 03:00, 01-29 06:00, 02-26 03:00"},
		{"@yearly", "UTC", "2027-01-01 00:00:00", "01-01 00:00, 01-01 03:00, 01-01 00:00"},
		{"0 3 13 * 7", "UTC", "2027-01-11 00:00:00", "01-10 03:00, 01-10 06:00, 01-13 03:00"},
		{"0 3 */2 * sun", "UTC", "2027-01-11 00:00:00", "01-03 03:00, 01-03 06:00, 01-17 03:00"},
		{"0 3 3,*/1 * mon", "UTC", "2027-01-07 04:00:00", "01-07 03:00, 01-07 06:00, 01-08 03:00"},
		{"0 3 * * 1/2", "UTC", "2027-01-08 04:00:00", "01-08 03:00, 01-08 06:00, 01-10 03:00"},
		{"0 3 * * 1/2", "UTC", "2027-01-10 04:00:00", "01-10 03:00, 01-10 06:00, 01-11 03:00, optional"},
		{"CRON_TZ=Asia/Tokyo 0 3 * * *", "", "2027-01-05 19:00:00", "01-05 18:00, 01-05 21:00, 01-06 18:00"},

		// The clocks go forward at 01:00 UTC.
		{"30 2 * * *", berlin, "2027-03-28 01:00:00", "03-28 01:00, 03-28 04:30, 03-29 00:30"},
		{"30 */2 * * *", berlin, "2027-03-28 01:30:00", "03-28 01:00, 03-28 02:15, 03-28 02:30, optional"},
		{"0 * * * *", berlin, "2027-03-28 01:00:00", "03-28 01:00, 03-28 01:30, 03-28 02:00"},
		// They go back at 01:00 UTC.
		{"30 2 * * *", berlin, "2027-10-31 01:30:00", "10-31 00:30, 10-31 03:30, 11-01 01:30"},
		{"30 * * * *", berlin, "2027-10-31 01:10:00", "10-31 00:30, 10-31 01:00, 10-31 01:30"},
		{"30 * * * *", berlin, "2027-10-31 01:30:00", "10-31 01:30, 10-31 02:00, 10-31 02:30, optional"},
		{"*/20 2 * * *", berlin, "2027-10-31 12:00:00", "10-31 01:40, 10-31 04:40, 11-01 01:00, optional"},
		{"@every 24h", berlin, "2027-10-31 12:00:00", "10-30 22:00, 10-31 23:00, 10-31 23:00"},
		{"0 * * * *", berlin, "2040-12-31 12:10:00", "12-31 12:00, 12-31 12:30, 12-31 13:00"},
	} {
		if tick := resolve(c.expression, c.zone, utc(t, c.tick)); describe(tick.Slot) != c.want {
			t.Errorf("%+v: got %s %s", c, describe(tick.Slot), tick.Cause)
		}
	}
}

func TestRepeatedHourIgnoresSpelling(t *testing.T) {
	again := utc(t, "2027-10-31 01:00:00") // the second 02:00
	for expression, runsAgain := range map[string]bool{
		"@hourly":               true,
		"@every 60m":            true,
		"0 0-23/1 * * *":        true, // NestJS's EVERY_HOUR
		"0 0 0-23 * * *":        true,
		"0 0/1 * * *":           true,
		"0 0-11,12-23 * * *":    true,
		"0 0-22/2,1-23/2 * * *": true,
		"0 0-23/2 * * *":        true, // its EVERY_2_HOURS
		"0 0/2 * * *":           true,
		"0-59 2 * * *":          true,
		"0-59/20 2 * * *":       true,
		"0 0-22 * * *":          false,
		"0 2,14 * * *":          false,
		"0 0-6/2 * * *":         false,
		"0,30 2 * * *":          false,
	} {
		tick := resolve(expression, berlin, again)
		require.Empty(t, tick.Cause, expression)
		require.Equal(t, runsAgain, tick.Slot.At == wall(again), expression)
		require.Equal(t, runsAgain, tick.Slot.Optional, expression)
	}
}

func TestDays(t *testing.T) {
	friday := wall(utc(t, "2027-01-08 03:00:00"))
	for days, want := range map[api.Days]string{
		api.DaysEither: "01-08 03:00", api.DaysBoth: "01-01 03:00", api.DaysCron: "01-01 03:00", 0: "either",
	} {
		given := api.Schedule{Expression: "0 3 */2 * fri", TZ: "UTC", Days: days}
		tick := resolveTick(api.Tick{Schedule: given, At: friday})
		if got := describe(tick.Slot); !strings.HasPrefix(got, want) && !strings.Contains(tick.Cause, want) {
			t.Errorf("days %v: got %s %s; want %s", days, got, tick.Cause, want)
		}
	}
}

func TestInvalidSchedules(t *testing.T) {
	for expression, want := range map[string]string{
		"TZ=UTC":                        "need five fields",
		"0 3 * *":                       "need five fields",
		"61 3 * * *":                    `invalid minute "61": use 0 to 59`,
		"0~30 3 * * *":                  `invalid minute "0~30": cronie draws`,
		"0 noon * * *":                  `invalid hour "noon"`,
		"0 3 * * mon,funday":            `invalid weekday "funday"`,
		"*/0 3 * * *":                   `invalid minute "*/0"`,
		"0 3 * 0jan *":                  `invalid month "0jan"`,
		"0,,30 3 * * *":                 `invalid minute ""`,
		"0 3 30 2 *":                    "once a year",
		"0 3 L,L-1,L-2,L-3,L-4,L-5 * *": "at most 5 days",
		"@every 7h":                     "divide a day",
		"@every 48h":                    "divide a day",
		"@every 500ms":                  "whole seconds",
		"@every 0s":                     "whole seconds",
		"@reboot":                       "@reboot has no scheduled times",
		"@nightly":                      "@daily",
	} {
		tick := resolve(expression, "UTC", time.Now())
		if tick.Invalid != api.TickBadExpression || !strings.Contains(tick.Cause, want) {
			t.Errorf("%q: got %v, %q; want a bad expression, and %q", expression, tick.Invalid, tick.Cause, want)
		}
	}
	for _, zone := range []string{"", "Local", "localtime", "Europe/Atlantis", "Europe//Berlin"} {
		require.Equal(t, api.TickBadTZ, resolve("@daily", zone, time.Now()).Invalid, "want a bad zone for "+zone)
	}
}

func TestSpellingsAreOneSchedule(t *testing.T) {
	for want, spellings := range map[string][]string{
		"0 0 * * *":     {"@daily", "0  0 0 * * *", "00 00 ? * */1", "TZ=UTC @midnight"},
		"@every 1h":     {"@every 60m", "@every 1h0m0s"},
		"0 3 * 1,7 1-5": {"0 3 * July,JAN Mon-Friday", "0 3 * 1,7 5,4,1-3", "0 3 * 1,7 1-5/1"},
		"0 3 * * 0,6":   {"0 3 * * 6-7", "0 3 * * sun,sat"},
		"0 3 * * 5L":    {"0 3 * * fri#L", "0 3 * * 5l"},
	} {
		for _, spelling := range spellings {
			got := resolve(spelling, "utc", time.Now()).Schedule
			if got != resolve(want, "Etc/UTC", time.Now()).Schedule || got.Expression != want {
				t.Errorf("%q: got %+v; want %q in UTC", spelling, got, want)
			}
		}
	}
}

// Whatever a client sends, the command stays valid, and its slot contains the tick.
func FuzzResolve(f *testing.F) {
	f.Add("*/5 2 L * fri#2", uint32(1_800_000_000))
	f.Add("@every 90m", uint32(1_806_760_000))
	f.Add("TZ=UTC 0 0 0 3,* * 5-7", uint32(1_806_760_000))
	f.Add(" ", uint32(1_800_000_000))
	f.Add("0 3 * * ? *", uint32(1_800_000_000))
	f.Fuzz(func(t *testing.T, expression string, second uint32) {
		if expression == "" || !api.ValidText(expression, api.ExpressionSizeMax) {
			return
		}
		tick := resolve(expression, "Australia/Lord_Howe", time.Unix(int64(second), 0))
		require.True(t, tick.Valid(), "the command cannot be decoded")
		again := resolveTick(*tick)
		if checkQuestionMarks(expression) != nil { // only the text as given has them, and every node gets that
			require.NotZero(t, tick.Invalid)
			require.Equal(t, tick.Schedule, again.Schedule)
		} else if *again != *tick {
			t.Errorf("got %+v from a second node; want %+v", again, tick)
		}
		if s := tick.Slot; tick.Invalid == 0 &&
			(s.At > tick.At+api.WallTime(2*api.Second) || s.Next <= tick.At || s.Deadline <= s.At || s.Deadline > s.Next) {
			t.Errorf("got %+v; want a slot that contains the tick", tick)
		}
	})
}

func TestQuestionMarkIsOnlyForDays(t *testing.T) {
	at := utc(t, "2031-01-06 03:00:00")
	for _, text := range []string{"0 3 * * ? *", "0 3 ? * MON *", "TZ=UTC 0 3 * * ? *", "? 3 * * *", "? 0 3 * * *"} {
		tick, given := resolve(text, "UTC", at), api.Schedule{Expression: text, TZ: "UTC", Days: api.DaysCron}
		require.Equal(t, api.TickBadExpression, tick.Invalid, text)
		require.Contains(t, tick.Cause, "? is only for", text)
		require.Equal(t, canonical(given).Expression, tick.Expression, "every build must hash the command alike")
		require.ErrorContains(t, Check(given), "? is only for", text)
	}
	for _, text := range []string{"0 3 * * ?", "0 0 3 ? * MON", "CRON_TZ=UTC 0 3 ? * *"} {
		require.Zero(t, resolve(text, "UTC", at).Invalid, text)
	}
}
