package wire

import (
	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// JobsResponse converts the view of a query for jobs to a message. It omits the output of runs
// unless the query is for one name. After pageSizeCutoff bytes it omits the remaining jobs and sets
// More.
func JobsResponse(q backend.Query, v backend.View) *lockdv1.InspectResponse {
	page := &lockdv1.JobPage{ClockUnixNanos: int64(v.Clock)}
	m := &lockdv1.InspectResponse{Index: uint64(v.Index), AtNanos: int64(v.At), More: v.More, Jobs: page}
	size := 0
	for i := range v.Jobs {
		if size >= pageSizeCutoff {
			m.More = true
			break
		}
		j := jobMessage(&v.Jobs[i], q.Name != "")
		size += proto.Size(j)
		page.Jobs = append(page.Jobs, j)
	}
	return m
}

func jobMessage(j *api.JobView, withOutput bool) *lockdv1.Job {
	m := &lockdv1.Job{
		Name: j.Name, Lock: j.Lock, ExpectNanos: int64(j.Expect), Since: stampMessage(j.Since),
		Failures: j.Failures, LockNow: LockMessage(&j.LockNow),
		Calendar: j.Encode(), TzProblem: j.TZProblem,
	}
	for _, slot := range j.Slots {
		m.Slots = append(m.Slots, slotMessage(slot))
	}
	for _, r := range j.Runs {
		run := &lockdv1.Run{
			Token: uint64(r.Token), Host: r.Host, Who: r.Who, Why: r.Why, Manual: r.Manual,
			Result: lockdv1.RunResult(r.Result), Code: uint32(r.Code), TookNanos: int64(r.Took), Slot: slotMessage(r.Slot),
			MaxRunNanos: int64(r.MaxRun), Started: stampMessage(r.Started), Ended: stampMessage(r.Ended),
			GraceNanos: int64(r.Grace), HistoryOnly: r.HistoryOnly, Force: r.Force,
		}
		if withOutput {
			run.Output = []byte(r.Output)
		}
		m.Runs = append(m.Runs, run)
	}
	return m
}

func jobOf(m *lockdv1.Job) api.JobView {
	j := &api.Job{
		Name: m.GetName(), Lock: m.GetLock(), Calendar: api.DecodeCalendar(m.GetCalendar()),
		Expect: api.Duration(m.GetExpectNanos()), Since: stampOf(m.GetSince()), Failures: m.GetFailures(),
	}
	for _, r := range m.GetRuns() {
		j.Runs = append(j.Runs, &api.Run{
			Token:  api.Token(r.GetToken()),
			Origin: api.Origin{Host: r.GetHost(), Who: r.GetWho(), Why: r.GetWhy(), Manual: r.GetManual()},
			RunEnd: api.RunEnd{
				Result: api.RunResult(r.GetResult()), Code: uint8(r.GetCode()), Took: api.Duration(r.GetTookNanos()),
				Output: string(r.GetOutput()),
			},
			RunTerms: api.RunTerms{
				MaxRun: api.Duration(r.GetMaxRunNanos()), Grace: api.Duration(r.GetGraceNanos()), HistoryOnly: r.GetHistoryOnly(),
			},
			Slot: slotOf(r.GetSlot()), Force: r.GetForce(), Started: stampOf(r.GetStarted()), Ended: stampOf(r.GetEnded()),
		})
	}
	view := api.JobView{Job: j, LockNow: LockOf(m.GetLockNow()), TZProblem: m.GetTzProblem()}
	for _, slot := range m.GetSlots() {
		view.Slots = append(view.Slots, slotOf(slot))
	}
	return view
}

func slotMessage(s api.Slot) *lockdv1.Slot {
	if s.At == 0 {
		return nil
	}
	return &lockdv1.Slot{
		AtUnixNanos: int64(s.At), DeadlineUnixNanos: int64(s.Deadline), NextUnixNanos: int64(s.Next),
		Optional: s.Optional, Expression: s.Series.Expression, Tz: s.Series.TZ, Rules: s.Series.Rules,
	}
}

func slotOf(m *lockdv1.Slot) api.Slot {
	return api.Slot{
		At: api.WallTime(m.GetAtUnixNanos()), Deadline: api.WallTime(m.GetDeadlineUnixNanos()),
		Next: api.WallTime(m.GetNextUnixNanos()), Optional: m.GetOptional(),
		Series: api.Series{Expression: m.GetExpression(), TZ: m.GetTz(), Rules: m.GetRules()},
	}
}

func stampMessage(t api.Stamp) *lockdv1.Stamp {
	return &lockdv1.Stamp{UnixNanos: int64(t.Wall), AtNanos: int64(t.At)}
}

func stampOf(m *lockdv1.Stamp) api.Stamp {
	return api.Stamp{Wall: api.WallTime(m.GetUnixNanos()), At: api.Instant(m.GetAtNanos())}
}
