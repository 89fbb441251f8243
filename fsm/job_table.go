package fsm

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A run is never rejected for lack of space. Instead, history beyond JobBytesMax is evicted from
// the identity that has the most, so that a client that invents names loses only its own. Its jobs
// that are not monitored go first, least recently used first. Then its monitored jobs are cut down
// to their essential runs, which quota.JobsMax bounds instead.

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
	jobBytes    int                      // evictable bytes of all owners
	jobBytesMax int                      // JobBytesMax, except in tests
	running     map[api.GrantID]string   // the job of each running run
	evictable   ordered.Tree[*jobRecord] // in the order of eviction, for each owner
	spareOf     map[string]int           // evictable bytes by owner
	bySpare     ordered.Tree[ownerSpare]

	waitingTicks ordered.Tree[*waiter] // by job
}

type ownerSpare struct {
	bytes int
	owner string
}

func jobLess(a, b *jobRecord) bool { return a.Name < b.Name }

func newJobIndex() jobIndex {
	return jobIndex{
		jobBytesMax: JobBytesMax, running: make(map[api.GrantID]string), spareOf: make(map[string]int),
		waitingTicks: ordered.New(waitingTickLess),
		evictable: ordered.New(func(a, b *jobRecord) bool {
			if a.owner == b.owner && a.isMonitored() != b.isMonitored() {
				return b.isMonitored()
			}
			return cmp.Or(cmp.Compare(a.owner, b.owner), cmp.Compare(a.used, b.used), cmp.Compare(a.Name, b.Name)) < 0
		}),
		bySpare: ordered.New(func(a, b ownerSpare) bool {
			return cmp.Or(cmp.Compare(a.bytes, b.bytes), cmp.Compare(a.owner, b.owner)) < 0
		}),
	}
}

func sizeOfRuns(runs []*runRecord) (size int) {
	for _, r := range runs {
		size += runOverhead + len(r.Host) + len(r.Who) + len(r.Why) + len(r.Output)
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

// spare returns how many bytes evicting the job would free.
func (j *jobRecord) spare() int {
	if j.isMonitored() {
		return sizeOfRuns(j.Runs) - sizeOfRuns(j.essential())
	}
	return j.size()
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
	}
	if !j.isMonitored() && len(j.Runs) == 0 {
		return
	}
	j.used = s.applied
	s.insertJob(j)
	for s.jobBytes > s.jobBytesMax {
		most, _ := s.bySpare.Max()
		s.evict(most.owner)
	}
}

func (s *State) evict(owner string) {
	var first jobRecord
	for j := range from(s.evictable, &jobRecord{owner: owner}) {
		first = *j
		break
	}
	s.deleteJob(&first)
	if first.isMonitored() {
		first.Runs = first.essential()
		s.insertJob(&first)
	}
}

func (s *State) insertJob(j *jobRecord) {
	s.jobs.ReplaceOrInsert(j)
	if s.countJob(j, 1) > 0 {
		s.evictable.ReplaceOrInsert(j)
	}
	for _, r := range j.Runs {
		if r.Running() {
			s.running[r.grant.Grant] = j.Name
		}
	}
}

func (s *State) deleteJob(j *jobRecord) {
	s.jobs.Delete(j)
	s.evictable.Delete(j)
	s.countJob(j, -1)
	for _, r := range j.Runs {
		delete(s.running, r.grant.Grant)
	}
}

// countJob charges (1) or refunds (-1) a job, and returns its spare bytes.
func (s *State) countJob(j *jobRecord, sign int) (spare int) {
	s.steps += changeSteps + len(j.Runs)
	if j.isMonitored() {
		s.quotas.Add(s.quotas.Identify(j.owner), quota.Jobs, sign)
	}
	spare = j.spare()
	s.jobBytes += sign * spare
	all := ownerSpare{s.spareOf[j.owner], j.owner}
	s.bySpare.Delete(all)
	delete(s.spareOf, j.owner)
	all.bytes += sign * spare
	if all.bytes > 0 {
		s.spareOf[j.owner] = all.bytes
		s.bySpare.ReplaceOrInsert(all)
	}
	return spare
}

// jobs checks I14, and the index.
func (c *checker) jobs() {
	bytes := 0
	running := 0
	for j := range c.s.jobs.Ascend {
		bytes += j.spare()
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
	owned := 0
	for o := range c.s.bySpare.Ascend {
		owned += o.bytes
	}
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
