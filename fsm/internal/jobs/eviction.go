package jobs

import (
	"cmp"

	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// A run is never rejected for lack of space. Instead, what exceeds BytesMax is evicted from the
// identity that has the most, so that a client that invents names loses only its own. The order is:
//
//  1. whole jobs that are neither monitored, running nor failing, least recently used first
//  2. the output and the inessential runs of the other jobs
//
// That leaves the alarms of failing jobs without a deadline, which no quota bounds. They are
// counted apart, so that no number of successes erases one, and are evicted only while they take
// more than half of the space. quota.JobsMax and quota.RunsMax bound what is never evicted.

// evictedMin is the least that one eviction frees, in bytes, which bounds a command's evictions.
const evictedMin = runOverhead

// An evictionPool indexes one kind of evictable bytes.
type evictionPool struct {
	bytes   int
	jobs    ordered.Tree[pooledJob]
	bytesOf map[string]int // by owner
	owners  ordered.Tree[ownerBytes]
}

type pooledJob struct {
	*Job
	needed bool // caches isNeeded
}

type ownerBytes struct {
	bytes int
	owner string
}

func newEvictionPool() evictionPool {
	return evictionPool{
		bytesOf: make(map[string]int),
		jobs: ordered.New(func(a, b pooledJob) bool {
			if a.owner == b.owner && a.needed != b.needed {
				return b.needed
			}
			return cmp.Or(cmp.Compare(a.owner, b.owner), cmp.Compare(a.used, b.used), cmp.Compare(a.Name, b.Name)) < 0
		}),
		owners: ordered.New(func(a, b ownerBytes) bool {
			return cmp.Or(cmp.Compare(a.bytes, b.bytes), cmp.Compare(a.owner, b.owner)) < 0
		}),
	}
}

// count adds a job with its bytes, or removes it if they are negative.
func (p *evictionPool) count(j *Job, bytes int) {
	switch {
	case bytes > 0:
		p.jobs.ReplaceOrInsert(pooledJob{j, j.isNeeded()})
	case bytes < 0:
		p.jobs.Delete(pooledJob{j, j.isNeeded()})
	default:
		return
	}
	p.bytes += bytes
	all := ownerBytes{p.bytesOf[j.owner], j.owner}
	p.owners.Delete(all)
	delete(p.bytesOf, j.owner)
	all.bytes += bytes
	if all.bytes > 0 {
		p.bytesOf[j.owner] = all.bytes
		p.owners.ReplaceOrInsert(all)
	}
}

// next returns the job to evict. The pool must not be empty.
func (p *evictionPool) next() (first *Job) {
	most, _ := p.owners.Max()
	ordered.AscendFrom(p.jobs, pooledJob{Job: &Job{owner: most.owner}}, func(j pooledJob) bool {
		first = j.Job
		return false
	})
	return first
}

// owned adds up the owners' bytes, for Table.Check.
func (p *evictionPool) owned() (bytes int) {
	for o := range p.owners.Ascend {
		bytes += o.bytes
	}
	return bytes
}

// isPinned reports whether the job's essential runs are never evicted.
func (j *Job) isPinned() bool { return j.isMonitored() || j.running() > 0 }

// isNeeded reports whether deleting the job could silence an alarm, now or later.
func (j *Job) isNeeded() bool {
	latest := j.last((*Run).isJudged)
	return j.isPinned() || j.Failures > 0 || latest != nil && latest.isScheduled() && !latest.Succeeded()
}

// spare returns the job's evictable bytes in each pool.
func (j *Job) spare() (history, alarm int) {
	if !j.isNeeded() {
		return j.size(), 0
	}
	history = sizeOfRuns(j.Runs) - sizeOfRuns(j.essential())
	if j.isPinned() {
		return history, 0
	}
	return history, j.size() - history
}

// evict enforces BytesMax.
func (t *Table) evict() {
	for t.Bytes() > t.BytesMax {
		if t.alarms.bytes > t.BytesMax/2 {
			t.delete(t.alarms.next())
			continue
		}
		j := *t.history.next()
		t.delete(&j)
		if j.isNeeded() {
			j.Runs = j.essential()
			t.insert(&j)
		}
	}
}
