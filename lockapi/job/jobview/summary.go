package jobview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/job"
)

// A success is unusually short if it took less than a quarter of the usual time, as when a backup
// found nothing to copy. Among very short runs, that is only noise.
const shortParts, usuallyMin = 4, 4 * time.Second

// Summary describes the job's state in one line, such as "failed 3 times in a row, last with exit 1
// on web2". Times are in the given zone. It contains texts from other clients, which can have
// control characters.
func Summary(j *job.Info, zone *time.Location) string {
	var parts []string
	running := cmp.Or(hungRun(j), Running(j))
	if j.State == job.StateHung {
		parts = append(parts, "hung: "+progress(running))
	}
	if j.Problem != "" {
		parts = append(parts, j.Problem)
	}
	if last := LastFailure(j); j.Failures > 0 && last != nil && j.State != job.StateRunning {
		parts = append(parts, failure(last, j.Failures))
	}
	if IsInterrupted(j) {
		parts = append(parts, fmt.Sprintf("stopped on %s before it had finished", latest(j).Host))
	}
	if (j.Late() || latest(j) == nil) && (j.Expect > 0 || !j.Next.IsZero()) {
		parts = append(parts, lateness(j))
	}
	if r := turnedAway(j); r != nil && j.NeedsAttention && j.Pause == nil {
		parts = append(parts, "the last tick was turned away: "+r.Cause)
	}
	if j.Pause != nil {
		parts = append(parts, describePause(j.Pause, j.Now.In(zone)))
	}
	if running != nil && j.State != job.StateHung {
		parts = append(parts, progress(running))
	}
	if len(parts) == 0 {
		parts = append(parts, quietState(j))
	}
	if j.TZProblem != "" {
		parts = append(parts, "zone databases differ")
	}
	return strings.Join(parts, "; ")
}

// quietState describes a job that is neither running nor in trouble.
func quietState(j *job.Info) string {
	switch {
	case j.State == job.StateStopped:
		return "stopped on request"
	case j.LastSuccess != nil && j.Usually >= usuallyMin && j.LastSuccess.Took < j.Usually/shortParts:
		return "ok, but unusually short"
	}
	return "ok"
}

func progress(r *job.Run) string {
	return fmt.Sprintf("running for %s on %s", FormatDuration(r.Took), r.Host)
}

func failure(r *job.Run, inARow int) string {
	if inARow > 1 {
		return fmt.Sprintf("failed %d times in a row, last on %s: %s", inARow, r.Host, Outcome(r))
	}
	return fmt.Sprintf("failed on %s: %s", r.Host, Outcome(r))
}

// Outcome describes the run's result in a few words, such as "exit 1".
func Outcome(r *job.Run) string {
	switch r.Result {
	case job.Failed:
		return fmt.Sprintf("exit %d", r.Code)
	case job.Signaled:
		return fmt.Sprintf("killed by signal %d", r.Code)
	case job.TimedOut:
		return "time limit of " + FormatDuration(r.MaxRun)
	case job.NotStarted:
		return "could not start"
	case job.Interrupted:
		return "interrupted, lock lost"
	case job.Stopped:
		return "stopped on request"
	case job.Repeated:
		return "ok, repeated"
	case job.Forced:
		return "released by an operator"
	case job.Lost:
		return "lost, result unknown"
	default:
		return string(r.Result)
	}
}

func lateness(j *job.Info) string {
	expected := "expected within " + FormatDuration(j.Expect)
	switch overdue := overdueSlots(j); {
	case len(overdue) > 0:
		return "late: " + describeOverdue(j, overdue)
	case j.Expect == 0 && j.Late():
		ago := FormatDuration(j.Now.Sub(j.Deadline))
		return fmt.Sprintf("late: no success in a slot of its previous schedule %s ago", ago)
	case j.Expect == 0:
		return "has not run yet"
	case len(j.Runs) == 0 && j.Late():
		return "late: never ran, " + expected
	case len(j.Runs) == 0:
		return "never ran, " + expected
	case j.LastSuccess == nil:
		return "late: no success yet, " + expected
	}
	return fmt.Sprintf("late: no success for %s, %s", FormatDuration(j.Now.Sub(j.LastSuccess.Ended)), expected)
}

// describeOverdue calls slots missed only if none has failed: that word points at the scheduler.
func describeOverdue(j *job.Info, slots []job.Slot) string {
	which, when := fmt.Sprintf("%d slots", len(slots)), ""
	switch {
	case len(j.Slots) == api.SlotsKept && slots[0] == j.Slots[0]:
		which = "all recent slots"
	case len(slots) == 1:
		which, when = "a slot", fmt.Sprintf(" %s ago", FormatDuration(j.Now.Sub(slots[0].At)))
	}
	switch {
	case slices.ContainsFunc(slots, func(s job.Slot) bool { return s.State != slots[0].State }):
		return "no success in " + which
	case slots[0].State == job.SlotFailed:
		return which + " failed" + when
	}
	return "missed " + which + when
}

func describePause(p *job.Pause, now time.Time) string {
	text := "paused by " + p.Who
	if !p.Until.IsZero() {
		text += " until " + strings.TrimPrefix(FormatTime(p.Until, now), "today ")
	}
	if p.Why != "" {
		text += ": " + p.Why
	}
	return text
}

// FormatDuration rounds a duration down to one unit, or two if the first is small: 12s, 1m30s, 41m,
// 29h, 3d.
func FormatDuration(d time.Duration) string {
	const day = 24 * time.Hour
	in := func(large, small time.Duration, units string, twoBelow time.Duration) string {
		if rest := d % large / small; d < twoBelow && rest > 0 {
			return fmt.Sprintf("%d%c%d%c", d/large, units[0], rest, units[1])
		}
		return fmt.Sprintf("%d%c", d/large, units[0])
	}
	switch {
	case d < time.Second:
		return max(d, 0).Truncate(time.Millisecond).String()
	case d < time.Minute:
		return d.Truncate(time.Second).String()
	case d < time.Hour:
		return in(time.Minute, time.Second, "ms", 3*time.Minute)
	case d < 2*day:
		return in(time.Hour, time.Minute, "hm", 10*time.Hour)
	}
	return in(day, time.Hour, "dh", 10*day)
}

// FormatSlot is FormatTime with the seconds, unless they are 0.
func FormatSlot(t, now time.Time) string {
	if t.Second() != 0 {
		return FormatTime(t, now) + t.Format(":05")
	}
	return FormatTime(t, now)
}

// FormatTime formats t in the zone of now, as briefly as is unambiguous: today 04:00, Sat 03:00, 2
// Jan 03:00.
func FormatTime(t, now time.Time) string {
	t = t.In(now.Location())
	switch {
	case t.Year() == now.Year() && t.YearDay() == now.YearDay():
		return t.Format("today 15:04")
	case now.Sub(t).Abs() < 6*24*time.Hour:
		return t.Format("Mon 15:04")
	case t.Year() == now.Year():
		return t.Format("2 Jan 15:04")
	}
	return t.Format("2 Jan 2006 15:04")
}
