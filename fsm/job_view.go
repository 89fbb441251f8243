package fsm

import (
	"math"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

func (v *View) showJob(j *jobRecord) api.JobView {
	l := v.show(j.Lock, 1, 1)
	for _, above := range v.prefixesAbove(j.Lock) {
		if l.Holds == 0 && above.Holds > 0 {
			l = above
		}
	}
	return api.JobView{Job: j.view(), LockNow: l}
}

// view returns the part of a job that readers may see.
func (j *jobRecord) view() *api.Job {
	shown := &api.Job{Name: j.Name, Lock: j.Lock, Every: j.Every, Expect: j.Expect, Since: j.Since, Failures: j.Failures}
	shown.Runs = slices.Grow(shown.Runs, len(j.Runs))
	for _, r := range j.Runs {
		shown.Runs = append(shown.Runs, &r.Run)
	}
	return shown
}

// Job returns one job, or false if there is none.
func (v *View) Job(name string) (api.JobView, bool) {
	if j := v.job(name); j != nil {
		return v.showJob(j), true
	}
	return api.JobView{}, false
}

// Jobs returns a sorted page of up to limit jobs whose names begin with prefix and sort above
// after. more reports whether others follow.
func (v *View) Jobs(prefix, after string, limit int) (page []api.JobView, more bool) {
	for j := range from(v.jobs, &jobRecord{Name: max(prefix, after)}) {
		switch {
		case j.Name == after:
			continue
		case !strings.HasPrefix(j.Name, prefix):
			return page, false
		case len(page) >= limit:
			return page, true
		}
		page = append(page, v.showJob(j))
	}
	return page, false
}

func codeStamp[T string | []byte](x *codec.Coder[T], t *api.Stamp) {
	codec.Signed(x, &t.Wall)
	codec.Number(x, &t.At)
}

func codeJob[T string | []byte](x *codec.Coder[T], j *jobRecord) {
	x.Text(&j.Name, api.NameSizeMax)
	x.Text(&j.Lock, api.NameSizeMax)
	codec.Number(x, &j.Every)
	codec.Number(x, &j.Expect)
	codeStamp(x, &j.Since)
	codec.Number(x, &j.Failures)
	x.Text(&j.owner, api.IdentitySizeMax)
	codec.Number(x, &j.used)
	for i := range codec.Length(x, &j.Runs, math.MaxUint8) {
		if x.Reads {
			j.Runs[i] = new(runRecord)
		}
		codeRun(x, j.Runs[i])
	}
	x.Check(api.ValidName(j.Name) && j.used > 0)
}

func codeRun[T string | []byte](x *codec.Coder[T], r *runRecord) {
	codec.Number(x, &r.Token)
	api.CodeOrigin(x, &r.Origin)
	api.CodeRunEnd(x, &r.RunEnd)
	hasProof := codeRunFlags(x, r)
	codec.Number(x, &r.MaxRun)
	codeStamp(x, &r.Started)
	codeStamp(x, &r.Ended)
	codec.Number(x, &r.Overlaps)
	codec.Number(x, &r.grant.Session)
	codec.Number(x, &r.grant.Grant)
	codec.Number(x, &r.overlapAt)
	if hasProof {
		codec.Fixed(x, &r.proof)
		x.Check(r.proof != 0)
	}
	x.Check(r.Result > 0 && r.Result <= api.RunRunning && r.Running() == (r.grant.Grant != 0))
}

// codeRunFlags codes Scheduled, and whether a proof follows. Backups of earlier drafts have none.
func codeRunFlags[T string | []byte](x *codec.Coder[T], r *runRecord) (hasProof bool) {
	const scheduled, withProof = 1, 2
	var flags uint8
	if r.Scheduled {
		flags |= scheduled
	}
	if r.proof != 0 {
		flags |= withProof
	}
	codec.Number(x, &flags)
	x.Check(flags <= scheduled|withProof)
	if x.Reads {
		r.Scheduled = flags&scheduled != 0
	}
	return flags&withProof != 0
}

// A waitingRun is a snapshot's record of a waiter's run.
type waitingRun struct {
	sender api.SessionID
	seq    api.Seq
	runRequest
}

func (v *View) waitingRuns(visit func(*waitingRun) bool) {
	v.parked.Ascend(func(w *waiter) bool { return w.run == nil || visit(&waitingRun{w.sender, w.seq, *w.run}) })
}

func codeWaitingRun(x *codec.Coder[[]byte], w *waitingRun) {
	codec.Number(x, &w.sender)
	codec.Number(x, &w.seq)
	x.Text(&w.Name, api.NameSizeMax)
	api.CodeOrigin(x, &w.Origin)
	codec.Number(x, &w.Every)
	codec.Number(x, &w.MaxRun)
	codeStamp(x, &w.asked)
	x.Check(api.ValidName(w.Name))
}

func (s *State) loadJob(j *jobRecord) bool {
	if s.level < api.LevelSecond || s.job(j.Name) != nil {
		return false
	}
	s.insertJob(j)
	return true
}

func (s *State) loadWaitingRun(r *waitingRun) bool {
	w := s.waiter(r.sender, r.seq)
	if s.level < api.LevelSecond || w == nil || w.run != nil {
		return false
	}
	w.run = &r.runRequest
	return true
}
