package schedule

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// In these tests, Los Angeles stands for an old database's Vancouver, which has stayed at -07:00.
const stale = "America/Los_Angeles"

func summerTick(t *testing.T, expression, zone, at string) *api.Tick {
	return resolveTick(api.Tick{
		Schedule: api.Schedule{Expression: expression, TZ: zone}, At: wall(utc(t, at)),
		Offset: api.Offset{Seconds: -7 * 3600, Known: true},
	})
}

//fault:node-overrules-offset
func TestTheTicksOffsetWins(t *testing.T) {
	for zone, problem := range map[string]string{
		stale:              "is UTC-07:00 for the last tick's host, but UTC-08:00 for this node",
		"America/Atlantis": "does not know the zone",
	} {
		tick := summerTick(t, "0 3 * * *", zone, "2027-01-05 10:00:00")
		require.Equal(t, tick.At, tick.Slot.At, "want a slot at the tick; got "+describe(tick.Slot)+tick.Cause)

		calendar := api.Calendar{Schedule: tick.Schedule, FirstSlot: tick.At, Ticked: tick.At, Offset: tick.Offset}
		slots, got := Slots(&api.Job{Calendar: calendar}, tick.At)
		require.Len(t, slots, 2, "want the tick's slot and the next in the row")
		require.Equal(t, tick.Slot, slots[0], "want the tick's slot and the next in the row")
		require.Contains(t, got, problem)
	}
}

func TestAnOffsetBelongsToItsZone(t *testing.T) {
	tick := summerTick(t, "CRON_TZ=UTC 0 3 * * *", stale, "2027-01-05 03:00:00")
	require.Equal(t, "UTC", tick.TZ, "want 03:00 UTC; got "+describe(tick.Slot))
	require.Equal(t, tick.At, tick.Slot.At, "want 03:00 UTC; got "+describe(tick.Slot))
	for _, zone := range []string{"", "Local"} {
		require.Equal(t, api.TickBadTZ, summerTick(t, "@daily", zone, "2027-01-05 03:00:00").Invalid,
			"want a bad zone")
	}
}

// The node expects the clocks to go back at 09:00 UTC, but the host's do not.
func TestAChangeThatDoesNotHappenDropsNoRun(t *testing.T) {
	before := summerTick(t, "0,30 1,2 * * *", stale, "2027-11-07 08:30:00").Slot
	after := summerTick(t, "0,30 1,2 * * *", stale, "2027-11-07 09:00:00").Slot
	require.False(t, before.Matches(after), "01:30 counts for 02:00; want two runs")
}

// Once node and host agree again, the node's zone has the earlier slots an hour after their runs.
func TestPastSlotsStayAsTheyRan(t *testing.T) {
	for expression, ticks := range map[string][]string{
		"0 */2 * * *":  {"05:00", "07:00", "09:00", "11:00"},
		"30 1-3 * * *": {"08:30", "09:30", "10:30"},
	} {
		j := &api.Job{}
		for _, at := range ticks {
			tick := summerTick(t, expression, stale, "2027-03-14 "+at+":00")
			j.Schedule, j.Ticked, j.Offset = tick.Schedule, tick.At, tick.Offset
			j.Results = append(j.Results, api.SlotResult{Slot: tick.Slot, Result: api.RunOK})
		}
		j.FirstSlot = j.Results[0].At
		slots, problem := Slots(j, j.Ticked)
		require.Empty(t, problem)
		for _, slot := range slots[:len(slots)-1] {
			ran := slices.ContainsFunc(j.Results, func(r api.SlotResult) bool { return r.At == slot.At })
			require.True(t, ran, "got "+describe(slot)+"; want only slots that ran")
		}
	}
}

// Saturday's run expects the next one at 11:00 UTC, but Sunday's was due at 10:00, and was missed.
func TestAChangeOfOffsetHidesNoMissedSlot(t *testing.T) {
	saturday := summerTick(t, "0 3 * * *", stale, "2027-11-06 10:00:00")
	monday := summerTick(t, "0 3 * * *", stale, "2027-11-08 10:00:00")
	slots, _ := Slots(&api.Job{Calendar: api.Calendar{
		Schedule: monday.Schedule, FirstSlot: saturday.At, Ticked: monday.At, Offset: monday.Offset,
		Results: []api.SlotResult{{Slot: saturday.Slot, Result: api.RunOK}},
	}}, monday.At)
	require.Len(t, slots, 4, "want Saturday, Sunday, Monday and the next slot")
}

func TestAliasesAreOneZone(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"Asia/Kolkata", "Asia/Calcutta"}: true, {"UTC", "Etc/GMT+0"}: true, {"US/Pacific", stale}: true,
		{berlin, "Africa/Lagos"}: false, {"UTC", "Europe/London"}: false, {"UTC", "Asia/Tokyo"}: false,
	} {
		a, b := resolve("@daily", pair[0], time.Now()), resolve("@daily", pair[1], time.Now())
		if got := a.SameSlots(b.Schedule); got != want {
			t.Errorf("%v are one zone: got %v; want %v", pair, got, want)
		}
	}
}

func TestAZoneIsReadOnce(t *testing.T) {
	first := findZone(berlin).location
	require.NotNil(t, first, "want the same location again")
	require.Same(t, first, findZone(berlin).location, "want the same location again")
}
