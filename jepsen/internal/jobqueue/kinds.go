package jobqueue

import (
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// A grantKind is what a job holds, in the plural.
type grantKind string

const (
	mutexes   grantKind = "mutexes"
	readLocks grantKind = "read locks"
	permits   grantKind = "permits"
	sets      grantKind = "sets" // of one of each

	limit = 3 // of the semaphores
)

// kinds returns the kinds of grant that the run detaches.
func (q *Queue) kinds() []grantKind {
	if q.Basic {
		return []grantKind{mutexes}
	}
	return []grantKind{mutexes, readLocks, permits, sets}
}

// jobLocks returns the locks of a job. They are sorted, so any library lists tokens in this order.
func (l *lock) jobLocks(kind grantKind) []history.LockSpec {
	switch kind {
	case mutexes:
		return []history.LockSpec{{Name: l.name + "/mutex", Mode: history.Exclusive}}
	case readLocks:
		return []history.LockSpec{{Name: l.name + "/rwlock", Mode: history.Shared}}
	case permits:
		return []history.LockSpec{
			{Name: l.name + "/semaphore", Mode: history.Permits, Permits: uint32(1 + l.draw(limit)), Limit: limit},
		}
	default:
		return []history.LockSpec{l.jobLocks(mutexes)[0], l.jobLocks(readLocks)[0], l.jobLocks(permits)[0]}
	}
}

// contenderLocks returns one of a job's locks, usually in a mode that conflicts with the job.
func (l *lock) contenderLocks() []history.LockSpec {
	all := l.jobLocks(l.kind)
	one := all[l.draw(len(all))]
	if one.Mode == history.Shared && !l.oneIn(4) {
		one.Mode = history.Exclusive
	}
	return []history.LockSpec{one}
}

func driverLocks(specs []history.LockSpec) (locks []clientdriver.Lock) {
	for _, s := range specs {
		l := clientdriver.Lock{Name: s.Name, Permits: int(s.Permits), Limit: int(s.Limit)}
		if s.Mode != history.Exclusive {
			l.Mode = string(s.Mode)
		}
		locks = append(locks, l)
	}
	return locks
}
