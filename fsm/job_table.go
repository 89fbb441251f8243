package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// These are the memory use of a job and its parts, apart from their strings.
const (
	jobOverhead    = 750
	runOverhead    = 240
	slotOverhead   = 64
	streakOverhead = 80
	callerOverhead = 24
)

// jobIndex is derived from the tables of jobs and of waiters.
type jobIndex struct {
	jobBytes        int                    // evictable bytes of all owners
	jobBytesMax     int                    // JobBytesMax, except in tests
	running         map[api.GrantID]string // the job of each running run
	history, alarms evictionPool           // see job_eviction.go

	waitingTicks ordered.Tree[*waiter] // by job
}

func jobLess(a, b *jobRecord) bool { return a.Name < b.Name }

func newJobIndex() jobIndex {
	return jobIndex{
		jobBytesMax: JobBytesMax, running: make(map[api.GrantID]string),
		waitingTicks: ordered.New(waitingTickLess),
		history:      newEvictionPool(), alarms: newEvictionPool(),
	}
}

func sizeOfRuns(runs []*runRecord) (size int) {
	for _, r := range runs {
		size += runOverhead + len(r.Host) + len(r.Who) + len(r.Why)
		if r.Output != "" {
			size += max(len(r.Output), evictedMin)
		}
	}
	return size
}

func sizeOfSchedule(s api.Schedule) int { return len(s.Expression) + len(s.TZ) }

func (j *jobRecord) size() int {
	calendar := sizeOfSchedule(j.Schedule) + slotOverhead*len(j.Results) + callerOverhead*len(j.callers) +
		len(j.TurnedAway.Host) + len(j.Rejected.Host) + len(j.Rejected.Cause) + sizeOfSchedule(j.Rejected.Given)
	for _, streak := range j.Streaks {
		calendar += streakOverhead + sizeOfSchedule(streak.Schedule)
	}
	return jobOverhead + calendar + len(j.Name) + len(j.Lock) + len(j.owner) + sizeOfRuns(j.Runs)
}

// job returns a job, or nil.
func (c *content) job(name string) *jobRecord {
	j, _ := c.jobs.Get(&jobRecord{Name: name})
	return j
}

// editJob returns a new job, or a copy to modify and pass to putJob. The job keeps both strings.
func (s *State) editJob(name, owner string) *jobRecord {
	j := jobRecord{Name: name}
	if old := s.job(name); old != nil {
		j = *old
	}
	j.owner, j.Runs = owner, slices.Clone(j.Runs)
	return &j
}

// putJob stores a job, or deletes it if nothing is left of it, and then makes room.
func (s *State) putJob(j *jobRecord) {
	if old := s.job(j.Name); old != nil {
		s.deleteJob(old)
		if old.isMonitored() && !j.isMonitored() {
			s.dropExcessRuns(j)
		}
	}
	if !j.isMonitored() && len(j.Runs) == 0 {
		return
	}
	j.used = s.applied
	s.insertJob(j)
	s.evictJobs()
}

func (s *State) insertJob(j *jobRecord) {
	s.jobs.ReplaceOrInsert(j)
	s.countJob(j, 1)
	for _, r := range j.Runs {
		if r.Running() {
			s.running[r.grant.Grant] = j.Name
		}
	}
}

func (s *State) deleteJob(j *jobRecord) {
	s.jobs.Delete(j)
	s.countJob(j, -1)
	for _, r := range j.Runs {
		delete(s.running, r.grant.Grant)
	}
}

// countJob charges (1) or refunds (-1) a job.
func (s *State) countJob(j *jobRecord, sign int) {
	s.steps += changeSteps + len(j.Runs)
	if j.isMonitored() {
		s.quotas.Add(s.quotas.Identify(j.owner), quota.Jobs, sign)
	}
	if n := j.running(); n > 0 {
		s.quotas.Add(s.quotas.Identify(j.owner), quota.Runs, sign*n)
	}
	history, alarm := j.spare()
	s.history.count(j, sign*history)
	s.alarms.count(j, sign*alarm)
	s.jobBytes += sign * (history + alarm)
}

// jobs checks I14, and the index.
func (c *checker) jobs() {
	bytes := 0
	running := 0
	for j := range c.s.jobs.Ascend {
		history, alarm := j.spare()
		bytes += history + alarm
		scheduled := 0
		for _, r := range j.Runs {
			if r.runsOnSchedule() {
				scheduled++
			}
			if !r.Running() {
				continue
			}
			running++
			if c.s.grant(r.grant.Session, r.grant.Grant) == nil || c.s.running[r.grant.Grant] != j.Name {
				c.broken("I14: run %d of %q is running without a grant", r.Token, j.Name)
			}
		}
		c.slots(j)
		if scheduled > 1 {
			c.broken("I14: %q has %d scheduled runs at a time", j.Name, scheduled)
		}
	}
	c.waitingTicks()
	owned := c.s.history.owned() + c.s.alarms.owned()
	if bytes != c.s.jobBytes || bytes != owned || bytes > c.s.jobBytesMax || running != len(c.s.running) {
		c.broken("I14: jobs take %d bytes, counted as %d; %d of %d runs are indexed", bytes, c.s.jobBytes,
			len(c.s.running), running)
	}
}

func (c *checker) slots(j *jobRecord) {
	for i, r := range j.Results {
		if i > 0 && r.At <= j.Results[i-1].At || r.Result == api.RunOK && r.At > j.Done.At {
			c.broken("I14: slot %d of %q is out of order, or is due despite its success", r.At, j.Name)
		}
	}
}

func (c *checker) waitingTicks() {
	ticks, indexed := 0, 0
	for w := range c.s.parked.Ascend {
		if !w.run.isScheduled() {
			continue
		}
		ticks++
		if found, _ := c.s.waitingTicks.Get(w); found == w {
			indexed++
		}
	}
	if indexed != ticks || c.s.waitingTicks.Len() != ticks {
		c.broken("I14: %d of %d waiting ticks are in an index of %d", indexed, ticks, c.s.waitingTicks.Len())
	}
}
