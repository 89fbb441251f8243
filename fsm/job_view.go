package fsm

import (
	"math"
	"strings"
)

// A JobView is a job, and the current state of its lock.
type JobView struct {
	*Job // must not be modified
	// LockNow lists at most one holder and one waiter. If the lock has no holder, it is the
	// outermost prefix lock above it that has one, if any.
	LockNow LockView
}

func (v *View) showJob(j *Job) JobView {
	l := v.show(j.Lock, 1, 1)
	for _, above := range v.prefixesAbove(j.Lock) {
		if l.Holds == 0 && above.Holds > 0 {
			l = above
		}
	}
	return JobView{j, l}
}

// Job returns one job, or false if there is none.
func (v *View) Job(name string) (JobView, bool) {
	if j := v.job(name); j != nil {
		return v.showJob(j), true
	}
	return JobView{}, false
}

// Jobs returns a sorted page of up to limit jobs whose names begin with prefix and sort above
// after. more reports whether others follow.
func (v *View) Jobs(prefix, after string, limit int) (page []JobView, more bool) {
	for j := range from(v.jobs, &Job{Name: max(prefix, after)}) {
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

func codeStamp[T string | []byte](x *coder[T], t *Stamp) {
	signed(x, &t.Wall)
	number(x, &t.At)
}

func codeJob[T string | []byte](x *coder[T], j *Job) {
	x.text(&j.Name, NameSizeMax)
	x.text(&j.Lock, NameSizeMax)
	number(x, &j.Every)
	number(x, &j.Expect)
	codeStamp(x, &j.Since)
	number(x, &j.Failures)
	x.text(&j.owner, IdentitySizeMax)
	number(x, &j.used)
	for i := range length(x, &j.Runs, math.MaxUint8) {
		if x.reads {
			j.Runs[i] = new(Run)
		}
		codeRun(x, j.Runs[i])
	}
	x.check(ValidName(j.Name) && j.used > 0)
}

func codeRun[T string | []byte](x *coder[T], r *Run) {
	number(x, &r.Token)
	codeOrigin(x, &r.Origin)
	codeRunEnd(x, &r.RunEnd)
	hasProof := codeRunFlags(x, r)
	number(x, &r.MaxRun)
	codeStamp(x, &r.Started)
	codeStamp(x, &r.Ended)
	number(x, &r.Overlaps)
	number(x, &r.grant.Session)
	number(x, &r.grant.Grant)
	number(x, &r.overlapAt)
	if hasProof {
		fixed(x, &r.proof)
		x.check(r.proof != 0)
	}
	x.check(r.Result > 0 && r.Result < runResultEnd && r.Running() == (r.grant.Grant != 0))
}

// codeRunFlags codes Scheduled, and whether a proof follows. Backups of earlier drafts have none.
func codeRunFlags[T string | []byte](x *coder[T], r *Run) (hasProof bool) {
	const scheduled, withProof = 1, 2
	var flags uint8
	if r.Scheduled {
		flags |= scheduled
	}
	if r.proof != 0 {
		flags |= withProof
	}
	number(x, &flags)
	x.check(flags <= scheduled|withProof)
	if x.reads {
		r.Scheduled = flags&scheduled != 0
	}
	return flags&withProof != 0
}

// A waitingRun is a snapshot's record of a waiter's run.
type waitingRun struct {
	sender SessionID
	seq    Seq
	runRequest
}

func (v *View) waitingRuns(visit func(*waitingRun) bool) {
	v.parked.Ascend(func(w *waiter) bool { return w.run == nil || visit(&waitingRun{w.sender, w.seq, *w.run}) })
}

func codeWaitingRun(x *coder[[]byte], w *waitingRun) {
	number(x, &w.sender)
	number(x, &w.seq)
	x.text(&w.Name, NameSizeMax)
	codeOrigin(x, &w.Origin)
	number(x, &w.Every)
	number(x, &w.MaxRun)
	codeStamp(x, &w.asked)
	x.check(ValidName(w.Name))
}

func (s *State) loadJob(j *Job) bool {
	if s.level < LevelSecond || s.job(j.Name) != nil {
		return false
	}
	s.insertJob(j)
	return true
}

func (s *State) loadWaitingRun(r *waitingRun) bool {
	w := s.waiter(r.sender, r.seq)
	if s.level < LevelSecond || w == nil || w.run != nil {
		return false
	}
	w.run = &r.runRequest
	return true
}
