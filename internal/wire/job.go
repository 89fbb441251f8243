package wire

import (
	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wire/lockdv1"
	"github.com/lockd-io/lockd/lockapi/backend"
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

func jobMessage(j *fsm.JobView, withOutput bool) *lockdv1.Job {
	m := &lockdv1.Job{
		Name: j.Name, Lock: j.Lock, EveryNanos: int64(j.Every), ExpectNanos: int64(j.Expect), Since: stampMessage(j.Since),
		Failures: j.Failures, LockNow: LockMessage(&j.LockNow),
	}
	for _, r := range j.Runs {
		run := &lockdv1.Run{
			Token: uint64(r.Token), Host: r.Host, User: r.User, Why: r.Why, Manual: r.Manual,
			Result: lockdv1.RunResult(r.Result), Code: uint32(r.Code), TookNanos: int64(r.Took), Scheduled: r.Scheduled,
			MaxRunNanos: int64(r.MaxRun), Started: stampMessage(r.Started), Ended: stampMessage(r.Ended), Overlaps: r.Overlaps,
		}
		if withOutput {
			run.Output = []byte(r.Output)
		}
		m.Runs = append(m.Runs, run)
	}
	return m
}

func jobOf(m *lockdv1.Job) fsm.JobView {
	j := &fsm.Job{
		Name: m.GetName(), Lock: m.GetLock(), Every: fsm.Duration(m.GetEveryNanos()),
		Expect: fsm.Duration(m.GetExpectNanos()), Since: stampOf(m.GetSince()), Failures: m.GetFailures(),
	}
	for _, r := range m.GetRuns() {
		j.Runs = append(j.Runs, &fsm.Run{
			Token:  fsm.Token(r.GetToken()),
			Origin: fsm.Origin{Host: r.GetHost(), User: r.GetUser(), Why: r.GetWhy(), Manual: r.GetManual()},
			RunEnd: fsm.RunEnd{
				Result: fsm.RunResult(r.GetResult()), Code: uint8(r.GetCode()), Took: fsm.Duration(r.GetTookNanos()),
				Output: string(r.GetOutput()),
			},
			Scheduled: r.GetScheduled(), MaxRun: fsm.Duration(r.GetMaxRunNanos()), Started: stampOf(r.GetStarted()),
			Ended: stampOf(r.GetEnded()), Overlaps: r.GetOverlaps(),
		})
	}
	return fsm.JobView{Job: j, LockNow: LockOf(m.GetLockNow())}
}

func stampMessage(t fsm.Stamp) *lockdv1.Stamp {
	return &lockdv1.Stamp{UnixNanos: int64(t.Wall), AtNanos: int64(t.At)}
}

func stampOf(m *lockdv1.Stamp) fsm.Stamp {
	return fsm.Stamp{Wall: fsm.WallTime(m.GetUnixNanos()), At: fsm.Instant(m.GetAtNanos())}
}
