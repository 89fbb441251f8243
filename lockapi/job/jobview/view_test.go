package jobview

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/job"
)

func stampAt(second int64) api.Stamp {
	return api.Stamp{Wall: api.WallTime(second * int64(time.Second))}
}

func timeAt(second int64) time.Time { return time.Unix(second, 0).UTC() }

func TestViewIsTranslated(t *testing.T) {
	note := admin.Note{Operation: admin.NoteByHand, Who: "anna", Identity: "ops", Info: "freeze"}
	view := api.JobView{
		Job: &api.Job{
			Name: "j", Lock: "x", Expect: 200 * api.Second, Failures: 1, Since: stampAt(5),
			Runs: []*api.Run{{
				Token: 1, Origin: api.Origin{Host: "h", Who: "u", Why: "w", Manual: true}, RunTerms: api.RunTerms{MaxRun: 4},
				RunEnd:  api.RunEnd{Result: api.RunFailed, Code: 2, Took: 3, Output: "o"},
				Started: stampAt(10), Ended: stampAt(20),
			}, {Token: 6, RunEnd: api.RunEnd{Result: api.RunRunning}, Started: stampAt(40)}},
		},
		LockNow: api.LockView{Holders: []api.HolderView{
			{Owner: note.String(), Expires: 50 * api.Second},
			{Session: 1, Label: "a run is no pause", Owner: admin.RunOwner("ben", "")},
		}},
	}
	assert.Equal(t, job.Info{
		Name: "j", Lock: "x", State: job.StateFailed, NeedsAttention: true, Now: timeAt(100),
		Judged: true, Expect: 200 * time.Second, Deadline: timeAt(205), Failures: 1,
		Runs: []job.Run{{Token: 6, End: job.End{Result: job.Running}, Started: timeAt(40), Took: time.Minute}, {
			Token: 1, Host: "h", Who: "u", Why: "w", Manual: true, MaxRun: 4,
			End: job.End{Result: job.Failed, Code: 2, Output: "o"}, Took: 3, Started: timeAt(10), Ended: timeAt(20),
		}},
		Pause: &job.Pause{Who: "anna (ops)", Why: "freeze", Until: timeAt(150)},
	}, FromView(view, stampAt(100), true))
	view.LockNow.Holders[0].Expires = api.KeyTTLMax
	assert.Equal(t, time.Time{}, FromView(view, stampAt(100), true).Pause.Until)
}

func TestViewSummarizesTheHistory(t *testing.T) {
	view := api.JobView{Job: &api.Job{Failures: 1}}
	for i, end := range []api.RunEnd{
		{Result: api.RunFailed}, {Result: api.RunOK, Took: 5}, {Result: api.RunOK, Took: 9},
		{Result: api.RunOK, Took: 1}, {Result: api.RunFailed},
	} {
		view.Runs = append(view.Runs, &api.Run{RunEnd: end, Ended: stampAt(int64(i))})
	}
	j := FromView(view, stampAt(100), false)
	assert.EqualValues(t, 5, j.Usually)
	assert.Equal(t, timeAt(3), j.LastSuccess.Ended)
	assert.Equal(t, timeAt(4), LastFailure(&j).Ended)
	assert.True(t, j.NeedsAttention)
}

func TestSummaryPicksItsRunAndZone(t *testing.T) {
	j := job.Info{Now: timeAt(0), Pause: &job.Pause{Who: "anna", Until: timeAt(60)}, Runs: []job.Run{
		{End: job.End{Result: job.Running}, Host: "new"}, {End: job.End{Result: job.Running}, Host: "old"},
	}}
	assert.Equal(t, "paused by anna until 01:01; running for 0s on old", Summary(&j, time.FixedZone("", 3600)))
	j.Runs[0].Hung = true
	j.State, j.Pause = job.StateHung, nil
	assert.Equal(t, "hung: running for 0s on new", Summary(&j, time.UTC))
	for result, want := range map[job.Result]string{
		job.NotStarted: "could not start", job.Interrupted: "interrupted, lock lost",
		job.Forced: "released by an operator", job.OK: "ok",
	} {
		assert.Equal(t, want, Outcome(&job.Run{End: job.End{Result: result}}))
	}
	assert.Equal(t, job.End{Result: job.Failed, Code: 1, Output: "no disk"}, job.EndOf(errors.New("no disk")))
}
