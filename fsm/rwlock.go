package fsm

import "github.com/lockd-io/lockd/fsm/api"

// A read-write lock is a mutex that some clients acquire in the mode api.Shared. Its writers are
// the mutex's holders: see mutex.go.
//
//   - Any number of readers hold it together, while no writer does: see fitsReader.
//   - Readers cannot starve a writer. Suppose s1 reads, s2 waits to write, and s3 asks to read. s3
//     fits beside s1, but if it got the lock, a stream of readers could keep s2 waiting forever. So
//     State.checkSpec grants only a request that fits and that overtakes no waiter (I6, and
//     State.overtakes in queue_line.go). s3 queues behind s2.
//   - Writers cannot starve a reader, because all wait in one queue, in their order of arrival.
//   - Readers that are next to each other in the queue are granted together, since
//     State.grantQueue continues while the first waiter fits.
//   - An owner re-enters its hold in the same mode only, and then passes the queue. To change the
//     mode, it upgrades or downgrades: see rwlock_convert.go.

// fitsReader reports whether the name has no holds, or only shared ones (I1).
func (l *lock) fitsReader() bool {
	//fault:reader-joins-writer true
	return l.mode != api.Exclusive && l.taken == 0
}
