package job_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
)

// wantSlots checks the states of the job's recent slots.
func (h *host) wantSlots(want ...job.SlotState) {
	h.t.Helper()
	j, err := h.InspectJob(h.t.Context(), "x")
	require.NoError(h.t, err)
	var got []job.SlotState
	for _, s := range j.Slots {
		got = append(got, s.State)
	}
	require.Equal(h.t, fmt.Sprint(want), fmt.Sprint(got), "got the slots %v, want %v", got, want)
}

func TestEarlyTicksExplainALateJob(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		time.Sleep(day - time.Hour)
		_, err := a.try(nightly)
		require.ErrorIs(t, err, backend.ErrNotDue)
		b.want("never_ran (has not run yet)")
		time.Sleep(day)
		_, err = a.try(nightly)
		require.ErrorIs(t, err, lockapi.ErrNotRun)
		b.want("!never_ran (late: missed a slot 23h ago; the last tick was turned away: " +
			"it arrived 1h before the next slot)")
		time.Sleep(time.Hour)
		a.run(nightly, 0, ok)
		b.want("ok (ok)")
	})
}

func TestRejectedTickCreatesItsJob(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		_, err := a.try(job.Spec{Schedule: "at dawn", TZ: "UTC"})
		require.ErrorIs(t, err, lockapi.ErrInvalid)
		j, err := b.InspectJob(t.Context(), "x")
		require.NoError(t, err)
		require.True(t, j.NeedsAttention, "got %+v, want the rejection as an alarm", j)
		require.Equal(t, job.StateMisconfigured, j.State)
		require.Len(t, j.Refusals, 1)
		require.EqualValues(t, "bad_expression", j.Refusals[0].Verdict)
		a.run(nightly, 0, ok)
		b.want("ok (ok)")
	})
}

func TestLongRunSkipsSlotsWithinItsLimit(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		often := job.Spec{Schedule: "*/10 * * * *", TZ: "UTC", MaxRun: time.Hour}
		g := a.start(often)
		time.Sleep(28 * time.Minute)
		_, err := b.try(often)
		require.ErrorIs(t, err, backend.ErrNotDue)
		b.want("running (running for 28m on web)")
		require.NoError(t, g.Finish(t.Context(), ok))
		b.want("ok (ok)")
		time.Sleep(10 * time.Minute)
		b.want("!late (late: missed a slot 8m ago)")
		b.wantSlots(job.SlotOK, job.SlotSkipped, job.SlotSkipped, job.SlotMissed)
	})
}

func TestStoppedRunNeedsAttentionImmediately(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		a.run(nightly, time.Minute, job.End{Result: job.Stopped})
		b.want("!stopped (stopped on web before it had finished)")
		b.run(nightly, 0, ok)
		b.want("ok (ok)")
	})
}

func TestNewScheduleDoesNotHideAMissedSlot(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		a.run(nightly, 0, ok)
		time.Sleep(day + 10*time.Hour)
		noon := job.Spec{Schedule: "0 12 * * *", TZ: "UTC"}
		_, err := b.try(noon)
		require.ErrorIs(t, err, backend.ErrNotDue)
		b.want("!late (late: no success in a slot of its previous schedule 10h ago; " +
			"the last tick was turned away: it arrived 2h before the next slot)")
		time.Sleep(2 * time.Hour)
		b.run(noon, 0, ok)
		b.want("ok (ok)")
	})
}

func TestFailedSlotIsNotMissed(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		a.run(nightly, 0, failed)
		a.run(nightly, 0, job.End{Result: job.Stopped})
		time.Sleep(day)
		a.run(nightly, 0, failed)
		const failures = "!failed (failed 2 times in a row, last on web: exit 2; "
		b.want(failures + "late: a slot failed 24h ago)")
		time.Sleep(day)
		b.want(failures + "late: 2 slots failed)")
		time.Sleep(day)
		b.want(failures + "late: no success in 3 slots)")
	})
}

func TestStopAtATerminal(t *testing.T) {
	withHosts(t, func(t *testing.T, a, b *host) {
		spec := nightly
		spec.Process = &job.Process{Manual: true}
		a.run(spec, 0, job.End{Result: job.Stopped})
		b.want("!stopped (stopped on web before it had finished)")
		a.run(spec, 0, ok)
		b.want("ok (ok)")

		time.Sleep(time.Hour)
		spec.Schedule = "@hourly" // the job does not expect this slot
		a.run(spec, 0, job.End{Result: job.Stopped})
		b.want("stopped (stopped on request)")
	})
}
