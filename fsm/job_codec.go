package fsm

import (
	"math"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

func codeStamp[T string | []byte](x *codec.Coder[T], t *api.Stamp) {
	codec.Signed(x, &t.Wall)
	codec.Number(x, &t.At)
}

func codeJob[T string | []byte](x *codec.Coder[T], j *jobRecord) {
	x.Text(&j.Name, api.NameSizeMax)
	x.Text(&j.Lock, api.NameSizeMax)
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
	api.CodeCalendar(x, &j.Calendar)
	for i := range codec.Length(x, &j.callers, JobCallersKept) {
		codec.Fixed(x, &j.callers[i].id)
		codec.Fixed(x, &j.callers[i].work)
		codec.Signed(x, &j.callers[i].at)
	}
	x.Check(api.ValidName(j.Name) && j.used > 0)
}

func codeRun[T string | []byte](x *codec.Coder[T], r *runRecord) {
	codec.Number(x, &r.Token)
	api.CodeOrigin(x, &r.Origin)
	api.CodeRunEnd(x, &r.RunEnd)
	codec.Number(x, &r.MaxRun)
	codeStamp(x, &r.Started)
	codeStamp(x, &r.Ended)
	codec.Number(x, &r.grant.Session)
	codec.Number(x, &r.grant.Grant)
	codeCredential(x, &r.proof)
	codeSlotAndTerms(x, &r.Slot, &r.RunTerms)
	x.Flag(&r.Force)
	x.Check(r.Result > 0 && r.Result <= api.RunRepeated && r.Running() == (r.grant.Grant != 0))
}

func codeSlotAndTerms[T string | []byte](x *codec.Coder[T], slot *api.Slot, terms *api.RunTerms) {
	api.CodeSlot(x, slot)
	codec.Number(x, &terms.Grace)
	x.Flag(&terms.HistoryOnly)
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
	x.Text(&w.name, api.NameSizeMax)
	api.CodeOrigin(x, &w.Origin)
	codec.Number(x, &w.MaxRun)
	codeStamp(x, &w.asked)
	codeSlotAndTerms(x, &w.slot, &w.RunTerms)
	x.Flag(&w.force)
	x.Flag(&w.catchUp)
	codec.Number(x, &w.attempts)
	x.Check(api.ValidName(w.name))
}

func (s *State) loadJob(j *jobRecord) bool {
	if s.job(j.Name) != nil {
		return false
	}
	s.insertJob(j)
	return true
}

func (s *State) loadWaitingRun(r *waitingRun) bool {
	w := s.waiter(r.sender, r.seq)
	if w == nil || w.run != nil {
		return false
	}
	w.run = &r.runRequest
	if w.run.isScheduled() {
		s.waitingTicks.ReplaceOrInsert(w)
	}
	return true
}
