package backendtest

import (
	"errors"
	"testing"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// RunWriters tests that a stream of readers does not starve a writer. Each call of open returns
// another process's backend for the same store. Run covers this for a backend with fair queues.
func RunWriters(t *testing.T, open func(t *testing.T) backend.Backend) {
	t.Run("in the readers' process", func(t *testing.T) {
		b := open(t)
		writerAmongReaders(t, b, b)
	})
	t.Run("in another process", func(t *testing.T) { writerAmongReaders(t, open(t), open(t)) })
}

// Each reader leaves only after the next has entered, so the lock is never free unless one waits.
func writerAmongReaders(t *testing.T, readers, writers backend.Backend) {
	u, other, n := newUser(t, readers), newUser(t, writers), name("stream")
	read := reading{u.RWMutex(n)}
	reentrant := reading{u.RWMutex(n).WithReentrantOwner("o")}
	first, last := u.take(reentrant), u.take(read)
	writer := other.queue(other.RWMutex(n), 1)
	for {
		next, err := read.TryAcquire(u.ctx)
		if errors.Is(err, lockapi.ErrNotAcquired) {
			break
		}
		if err != nil {
			t.Fatalf("no reader has waited for the writer: %v", err)
		}
		u.release(last)
		last = next
	}
	late := read.AcquireAsync(u.ctx)
	if at, err := late.Position(u.ctx); at == 0 || err != nil {
		t.Fatalf("a later reader does not wait: place %d, %v", at, err)
	}
	u.release(u.take(reentrant), first, last)
	other.release(other.granted(writer))
	u.granted(late)
}
