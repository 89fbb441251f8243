package jobs

import (
	"math"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/credential"
)

func codeStamp[T string | []byte](x *codec.Coder[T], t *api.Stamp) {
	codec.Signed(x, &t.Wall)
	codec.Number(x, &t.At)
}

// Code codes a job.
func Code[T string | []byte](x *codec.Coder[T], j *Job) {
	x.Text(&j.Name, api.NameSizeMax)
	x.Text(&j.Lock, api.NameSizeMax)
	codec.Number(x, &j.Expect)
	codeStamp(x, &j.Since)
	codec.Number(x, &j.Failures)
	x.Text(&j.owner, api.IdentitySizeMax)
	codec.Number(x, &j.used)
	for i := range codec.Length(x, &j.Runs, math.MaxUint8) {
		if x.Reads {
			j.Runs[i] = new(Run)
		}
		codeRun(x, j.Runs[i])
	}
	api.CodeCalendar(x, &j.Calendar)
	for i := range codec.Length(x, &j.callers, CallersKept) {
		codec.Fixed(x, &j.callers[i].id)
		codec.Fixed(x, &j.callers[i].work)
		codec.Signed(x, &j.callers[i].at)
	}
	x.Check(api.ValidName(j.Name) && j.used > 0)
}

func codeRun[T string | []byte](x *codec.Coder[T], r *Run) {
	codec.Number(x, &r.Token)
	api.CodeOrigin(x, &r.Origin)
	api.CodeRunEnd(x, &r.RunEnd)
	codec.Number(x, &r.MaxRun)
	codeStamp(x, &r.Started)
	codeStamp(x, &r.Ended)
	codec.Number(x, &r.Grant.Session)
	codec.Number(x, &r.Grant.Grant)
	credential.Code(x, &r.Proof)
	codeSlotAndTerms(x, &r.Slot, &r.RunTerms)
	x.Flag(&r.Force)
	x.Check(r.Result > 0 && r.Result <= api.RunRepeated && r.Running() == (r.Grant.Grant != 0))
}

func codeSlotAndTerms[T string | []byte](x *codec.Coder[T], slot *api.Slot, terms *api.RunTerms) {
	api.CodeSlot(x, slot)
	codec.Number(x, &terms.Grace)
	x.Flag(&terms.HistoryOnly)
}

// CodeRequest codes the run that a waiter will start.
func CodeRequest(x *codec.Coder[[]byte], q *Request) {
	x.Text(&q.name, api.NameSizeMax)
	api.CodeOrigin(x, &q.Origin)
	codec.Number(x, &q.MaxRun)
	codeStamp(x, &q.asked)
	codeSlotAndTerms(x, &q.slot, &q.RunTerms)
	x.Flag(&q.force)
	x.Flag(&q.catchUp)
	codec.Number(x, &q.attempts)
	x.Check(api.ValidName(q.name))
}

// WithHashedProofs returns a copy of the job for a backup. salt returns the salt for a run's token.
func (j *Job) WithHashedProofs(salt func(uint64) uint64) *Job {
	public := *j
	public.Runs = slices.Clone(j.Runs)
	for i, r := range j.Runs {
		run := *r
		//fault:backup-has-run-proofs skip
		run.Proof = run.Proof.Hashed(salt(uint64(r.Token)))
		public.Runs[i] = &run
	}
	return &public
}

// Load adds a job from a snapshot. It reports false if the table already has it.
func (t *Table) Load(j *Job) bool {
	if t.job(j.Name) != nil {
		return false
	}
	t.insert(j)
	return true
}

// Inherit adds a lost cluster's jobs. Their runs have lost their grants, and only their wall
// clock times still mean something.
func (t *Table) Inherit(all []*Job) {
	for _, j := range all {
		j.Since.At = t.machine.Now()
		for _, r := range j.Runs {
			if r.Running() {
				r.Result = api.RunLost
				r.Ended = r.Started
				r.Grant = api.GrantRef{}
				if !r.HistoryOnly {
					j.Failures++
				}
				if r.isScheduled() {
					j.recordSlot(&r.Run, true)
				}
			}
			r.Started.At = t.machine.Now()
			r.Ended.At = t.machine.Now()
		}
		j.Runs = j.retain()
		t.put(j)
	}
}
