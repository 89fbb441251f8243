package jobs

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

// A Machine is the state machine that a Table belongs to.
type Machine interface {
	// Now and Applied return the machine time and the index of the entry that is being applied.
	Now() api.Instant
	Applied() api.Index
	// Charge counts work against the entry's budget.
	Charge(steps int)
	// IsConnected reports whether a session is open, and its connection has not been reported as
	// ended.
	IsConnected(api.SessionID) bool
	// IsAwaited reports whether a connected client's tick waits to run a request's slot.
	IsAwaited(*Request) bool
}

// A Table holds all jobs. It is not safe for concurrent use; other goroutines read a clone of All.
type Table struct {
	// All has the jobs by name. Only the table changes it.
	All ordered.Tree[*Job]
	// BytesMax is the constant of that name, except in tests.
	BytesMax int

	machine Machine
	quotas  *quota.Table

	// Derived.
	running         map[api.GrantID]string // the job of each running run
	history, alarms evictionPool           // see eviction.go
}

// NewTable returns an empty table, which charges its jobs and runs to quotas.
func NewTable(machine Machine, quotas *quota.Table) *Table {
	return &Table{
		All: ordered.New(func(a, b *Job) bool { return a.Name < b.Name }), BytesMax: BytesMax,
		machine: machine, quotas: quotas,
		running: make(map[api.GrantID]string), history: newEvictionPool(), alarms: newEvictionPool(),
	}
}

// Bytes returns the evictable bytes of all jobs.
func (t *Table) Bytes() int { return t.history.bytes + t.alarms.bytes }

// IsRunning reports whether a grant has a run.
func (t *Table) IsRunning(id api.GrantID) bool {
	_, found := t.running[id]
	return found
}

func sizeOfRuns(runs []*Run) (size int) {
	for _, r := range runs {
		size += runOverhead + len(r.Host) + len(r.Who) + len(r.Why)
		if r.Output != "" {
			size += max(len(r.Output), evictedMin)
		}
	}
	return size
}

func sizeOfSchedule(s api.Schedule) int { return len(s.Expression) + len(s.TZ) }

func (j *Job) size() int {
	calendar := sizeOfSchedule(j.Schedule) + slotOverhead*len(j.Results) + callerOverhead*len(j.callers) +
		len(j.TurnedAway.Host) + len(j.Rejected.Host) + len(j.Rejected.Cause) + sizeOfSchedule(j.Rejected.Given)
	for _, streak := range j.Streaks {
		calendar += streakOverhead + sizeOfSchedule(streak.Schedule)
	}
	return jobOverhead + calendar + len(j.Name) + len(j.Lock) + len(j.owner) + sizeOfRuns(j.Runs)
}

// job returns a job, or nil.
func (t *Table) job(name string) *Job {
	j, _ := t.All.Get(&Job{Name: name})
	return j
}

// edit returns a new job, or a copy to modify and pass to put. The job keeps both strings.
func (t *Table) edit(name, owner string) *Job {
	j := Job{Name: name}
	if old := t.job(name); old != nil {
		j = *old
	}
	j.owner, j.Runs = owner, slices.Clone(j.Runs)
	return &j
}

// put stores a job, or deletes it if nothing is left of it, and then makes room.
func (t *Table) put(j *Job) {
	if old := t.job(j.Name); old != nil {
		t.delete(old)
		if old.isMonitored() && !j.isMonitored() {
			t.dropExcessRuns(j)
		}
	}
	if !j.isMonitored() && len(j.Runs) == 0 {
		return
	}
	j.used = t.machine.Applied()
	t.insert(j)
	t.evict()
}

func (t *Table) insert(j *Job) {
	t.All.ReplaceOrInsert(j)
	t.count(j, 1)
	for _, r := range j.Runs {
		if r.Running() {
			t.running[r.Grant.Grant] = j.Name
		}
	}
}

func (t *Table) delete(j *Job) {
	t.All.Delete(j)
	t.count(j, -1)
	for _, r := range j.Runs {
		delete(t.running, r.Grant.Grant)
	}
}

// count charges (1) or refunds (-1) a job.
func (t *Table) count(j *Job, sign int) {
	t.machine.Charge(changeSteps + len(j.Runs))
	if j.isMonitored() {
		t.quotas.Add(t.quotas.Identify(j.owner), quota.Jobs, sign)
	}
	if n := j.running(); n > 0 {
		t.quotas.Add(t.quotas.Identify(j.owner), quota.Runs, sign*n)
	}
	history, alarm := j.spare()
	t.history.count(j, sign*history)
	t.alarms.count(j, sign*alarm)
}
