package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
)

// Package jobs keeps the records of jobs. This file connects it with sessions and queues, where
// a tick waits like any acquire.

// jobMachine implements jobs.Machine.
type jobMachine State

func (m *jobMachine) Charge(steps int) { m.steps += steps }

func (m *jobMachine) IsConnected(id api.SessionID) bool {
	ss := (*State)(m).session(id)
	//fault:dead-run-claims-slot false
	if ss == nil || ss.detached {
		return false
	}
	return true
}

func (m *jobMachine) IsAwaited(q *jobs.Request) bool {
	return slices.ContainsFunc((*State)(m).waitingTicksOf(q.Name()), func(w *waiter) bool {
		return w.run.Slot().Matches(q.Slot()) && m.IsConnected(w.sender)
	})
}

// admitTick is State.admit for a tick.
func (s *State) admitTick(ss *session, r *request, c *api.Command, hash uint64) api.Result {
	if refusal := s.jobTable.CheckTick(r.run, c, r.identity); refusal.Status != 0 {
		return refusal
	}
	bounded := *c
	if t := c.Job.Tick; !t.Force {
		left := min(api.Duration(t.Slot.Deadline-t.At), api.WaitMax)
		if c.Wait == api.Forever || c.Wait > left {
			bounded.Wait = left
		}
	}
	return s.jobTable.DescribeTick(r.run, s.admit(ss, ss, r, &bounded, hash))
}

// startRun records the run of a request that was just granted. name is the grant's first name.
func (s *State) startRun(r *request, name string, given *api.Result) {
	ref := api.GrantRef{Session: r.session, Grant: given.Grant, Proof: s.session(r.session).secret.Proof()}
	s.jobTable.Start(r.run, r.identity, jobs.Grant{GrantRef: ref, Token: given.Token, Lock: name})
}

// executeJob executes OpJob. A job that is forgotten loses its waiting ticks too.
func (s *State) executeJob(c *api.Command) api.Result {
	r := s.jobTable.Change(c)
	if c.Job.Action != api.JobForget || r.Status != api.StatusOK {
		return r
	}
	for _, w := range s.waitingTicksOf(c.Job.Name) {
		result := api.TickResult{Verdict: api.TickForgotten, Slot: w.run.Slot()}.Result()
		s.withdraw(w, result.Status)
		s.wakeQueues(w)
		s.endWait(w, result)
	}
	return r
}

// A waitingTick indexes a waiter by its job.
type waitingTick struct {
	job string
	*waiter
}

func waitingTickLess(a, b waitingTick) bool {
	return cmp.Or(cmp.Compare(a.job, b.job), cmp.Compare(a.sender, b.sender), cmp.Compare(a.seq, b.seq)) < 0
}

func (w *waiter) asTick() waitingTick { return waitingTick{w.run.Name(), w} }

func (s *State) waitingTicksOf(job string) (all []*waiter) {
	for t := range from(s.waitingTicks, waitingTick{job, new(waiter)}) {
		if t.job != job {
			break
		}
		all = append(all, t.waiter)
	}
	s.steps += len(all)
	return all
}

// A waitingRun is a snapshot's record of a waiter's run.
type waitingRun struct {
	sender api.SessionID
	seq    api.Seq
	run    jobs.Request
}

func (v *View) waitingRuns(visit func(*waitingRun) bool) {
	v.parked.Ascend(func(w *waiter) bool { return w.run == nil || visit(&waitingRun{w.sender, w.seq, *w.run}) })
}

func codeWaitingRun(x *codec.Coder[[]byte], w *waitingRun) {
	codec.Number(x, &w.sender)
	codec.Number(x, &w.seq)
	jobs.CodeRequest(x, &w.run)
}

func (s *State) loadWaitingRun(r *waitingRun) bool {
	w := s.waiter(r.sender, r.seq)
	if w == nil || w.run != nil {
		return false
	}
	w.run = &r.run
	if w.run.IsScheduled() {
		s.waitingTicks.ReplaceOrInsert(w.asTick())
	}
	return true
}

// jobs checks I13, and the index of waiting ticks.
func (c *checker) jobs() {
	isHeld := func(ref api.GrantRef) bool { return c.s.grant(ref.Session, ref.Grant) != nil }
	if err := c.s.jobTable.Check(isHeld); err != nil {
		c.broken("I13: %v", err)
	}
	ticks, indexed := 0, 0
	for w := range c.s.parked.Ascend {
		if !w.run.IsScheduled() {
			continue
		}
		ticks++
		if found, _ := c.s.waitingTicks.Get(w.asTick()); found.waiter == w {
			indexed++
		}
	}
	if indexed != ticks || c.s.waitingTicks.Len() != ticks {
		c.broken("I13: %d of %d waiting ticks are in an index of %d", indexed, ticks, c.s.waitingTicks.Len())
	}
}

func (v *View) showJob(j *jobs.Job) api.JobView {
	return api.JobView{Job: j.View(), LockNow: v.show(j.Lock, 1, 1)}
}

// job returns a job, or nil.
func (c *content) job(name string) *jobs.Job {
	j, _ := c.jobs.Get(&jobs.Job{Name: name})
	return j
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
	for j := range from(v.jobs, &jobs.Job{Name: max(prefix, after)}) {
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
