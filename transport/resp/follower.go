package resp

import (
	"context"
	"sync"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/serving/contain"
)

// changeStream is a stream of lock changes in log order. Next appends the next changes to dst,
// blocking until there are some. An error other than ctx's means that changes were missed or the
// node has stopped.
type changeStream interface {
	Next(ctx context.Context, dst []api.Change) ([]api.Change, error)
	Close()
}

// changeBatchSize is the number of changes read per call to Next.
const changeBatchSize = 256

// A follower reads the node's changes while it is retained, so that notifications cost nothing
// unless a client wants them.
type follower struct {
	follow    func() (changeStream, error) // nil if the backend has no change stream
	onChanges func(context.Context, []api.Change)
	onGap     func()
	panics    *contain.Panics
	running   sync.WaitGroup

	mu         sync.Mutex // guards the fields below
	references int
	stop       context.CancelFunc // ends the current stream; nil if there is none
	closed     bool
}

// retain adds a reference, which the caller must release. It reports whether there is a stream,
// which then has every change after the call.
func (f *follower) retain() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.references++
	if f.stop == nil && !f.closed && f.follow != nil {
		changes, err := f.follow()
		if err != nil {
			return false // the node is stopping
		}
		ctx, stop := context.WithCancel(context.Background())
		f.stop = stop
		f.running.Go(func() { f.read(ctx, changes) })
	}
	return f.stop != nil
}

// release undoes retain. It does not wait for the callbacks, so they may call it.
func (f *follower) release() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.references--
	if f.references == 0 && f.stop != nil {
		f.stop()
		f.stop = nil
	}
}

// read passes changes on until ctx is done.
func (f *follower) read(ctx context.Context, changes changeStream) {
	buffer := make([]api.Change, 0, changeBatchSize)
	for {
		batch, err := changes.Next(ctx, buffer)
		if err == nil && ctx.Err() == nil {
			f.onChanges(ctx, batch)
			continue
		}
		changes.Close()
		if ctx.Err() != nil {
			return
		}
		if changes, err = f.follow(); err != nil {
			return // the node is stopping
		}
		f.onGap() // only now, so that the new stream covers whatever follows the clients' retries
	}
}

// spawn runs task in a goroutine that close waits for. After close, it does nothing.
func (f *follower) spawn(task func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.closed {
		f.running.Go(func() {
			defer f.panics.Contain(protocolName, nil)
			task()
		})
	}
}

// close stops reading permanently, and waits for all goroutines.
func (f *follower) close() {
	f.mu.Lock()
	f.closed = true
	if f.stop != nil {
		f.stop()
	}
	f.mu.Unlock()
	f.running.Wait()
}
