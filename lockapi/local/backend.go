//go:build linux || darwin

package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/internal/delivery"
)

// Backend is this process's use of a directory. It implements backend.Backend.
type Backend struct {
	control *control
	caveat  string // see backend.Capabilities
	queue   queue
	work    sync.WaitGroup

	mu      sync.Mutex // guards the fields below; taken after the order lock, never before
	replica *replica
	level   fsm.Level // of the directory, for ever
	readers delivery.Table
	calls   []*call             // those of the entry that is being applied, if it is ours
	woken   map[uint32]struct{} // slots of processes that an entry concerns
	err     error               // why nothing works any more

	planned fsm.Instant // when watch looks again
	looked  uint64      // position at which it looked
	waited  bool        // a session of this process waited then
	holds   bool        // one held something then
	checked fsm.Instant // when the directory was last found intact
	old     fsm.Instant // when its files begin to look old to those who clean up
}

var _ backend.Backend = (*Backend)(nil)

// Open opens a directory, and makes it if there is none. ctx is only used while opening. The error is
// backend.ErrInvalid if dir cannot be used by several processes of this machine.
func Open(ctx context.Context, dir string) (*Backend, error) {
	c, err := (*control)(nil), errDeleted
	for errors.Is(err, errDeleted) && ctx.Err() == nil {
		if err = prepare(dir); err == nil {
			c, err = openControl(ctx, dir, makeFirstLog(dir))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("local: %w", err)
	}
	b := &Backend{control: c, woken: make(map[uint32]struct{})}
	b.replica = &replica{dir: dir, control: c, applied: b.deliver, resumed: b.fence, restored: b.deliverMissed, background: b.work.Go}
	if err := b.replica.catchUp(); err != nil {
		c.close()
		return nil, fmt.Errorf("local: %w", err)
	}
	b.level = b.replica.state.Level()
	if why := confined(c.dir); why != "" {
		b.caveat = dir + ": " + why
	}
	b.work.Go(b.watch)
	return b, nil
}

// Do implements backend.Backend. If another process is stopped while it appends, Do waits for it
// until ctx ends.
func (b *Backend) Do(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	if err := ctx.Err(); err != nil {
		return fsm.Result{}, fmt.Errorf("local: %w: %w", backend.ErrUnavailable, err)
	}
	if err := b.queue.enter(); err != nil {
		return fsm.Result{}, err
	}
	defer b.queue.leave()
	if refusal := c.Validate(b.level); refusal.Status != 0 {
		return refusal, nil // nobody could read it in the log
	}
	if c.Op.Level() > fsm.LevelBasic && !c.Op.ClientMaySend() { // it is for nodes
		return fsm.Result{Status: fsm.StatusLevel}, nil
	}
	if c.HasSecret() {
		c.Secret = backend.HashSecret(c.Secret)
	}
	if c.Op == fsm.OpOpen {
		c.TTL = fsm.TTLMax // it ends with this process
	}
	a := newCall(&c)
	defer calls.Put(a)
	if b.queue.add(a) {
		b.runQueue()
	}
	select {
	case <-a.done:
		return a.result, a.err
	default:
	}
	first, second := backend.Ends(ctx)
	select {
	case <-a.done:
		return a.result, a.err
	case <-first:
	case <-second:
	}
	if b.queue.remove(a) {
		return fsm.Result{}, fmt.Errorf("local: %w: %w", backend.ErrUnavailable, context.Cause(ctx))
	}
	<-a.done // it is being appended
	return a.result, a.err
}

// Attach implements backend.Backend.
func (b *Backend) Attach(ctx context.Context, a backend.Attachment) (<-chan fsm.Outcome, error) {
	return b.readers.Attach(ctx, a, b.Do)
}

// Inspect implements backend.Backend.
func (b *Backend) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if q.Stale {
		b.refresh()
	} else if _, err := b.Do(ctx, fsm.Command{Op: fsm.OpRead}); err != nil {
		return backend.View{}, err
	}
	b.mu.Lock()
	if b.err != nil {
		defer b.mu.Unlock()
		return backend.View{}, b.err
	}
	v := b.replica.state.View()
	b.mu.Unlock()
	return q.Of(v)
}

// refresh applies what is published, unless another process appends just now.
func (b *Backend) refresh() {
	if b.queue.enter() == nil {
		defer b.queue.leave()
		if b.control.tryLock() {
			b.mu.Lock()
			_ = b.advance() // without it, the view is older
			b.mu.Unlock()
			b.control.unlock()
		}
	}
}

// follow applies what is in logs. Whoever takes the order lock does so before, so that others need not
// wait while a process catches up that was idle. It returns false once the backend is closed or stopped.
func (b *Backend) follow() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	_ = b.apply(b.replica.catchUp) // advance will say why
	return b.err == nil
}

// advance applies every record. mu and the order lock are held.
func (b *Backend) advance() error { return b.apply(b.replica.advance) }

// apply applies records. If that can never succeed, the backend stops. After another error, as for want of
// file descriptors, the next call tries again. mu is held.
func (b *Backend) apply(records func() error) error {
	if b.err != nil {
		return b.err
	}
	err := records()
	switch {
	case err == nil:
		return nil
	case !b.control.intact(): // and the logs with it
		b.stop(errDeleted)
	case !b.control.logged(): // as if all was deleted, so that nobody gets a lock of this process before that has learned of it
		_ = os.Remove(b.control.path)
		b.stop(errDeleted)
	case errors.Is(err, errDamaged), errors.Is(err, errDiverged):
		b.stop(err)
	default:
		return fmt.Errorf("local: %w: %w", backend.ErrUnavailable, err)
	}
	return b.err
}

// checkDeleted stops the backend if the directory was deleted: processes that open it anew do not see
// what is held here. It also keeps the directory from looking old. mu is held.
func (b *Backend) checkDeleted() {
	now := machineTime()
	if b.err != nil || now.Sub(b.checked) < deletedCheck {
		return
	}
	b.checked = now
	if !b.control.intact() {
		b.stop(errDeleted)
	} else if now >= b.old {
		b.control.touch()
		b.old = now.Add(youngFor)
	}
}

// Capabilities implements backend.Backend.
func (b *Backend) Capabilities() backend.Capabilities {
	return backend.Capabilities{
		Backend: "local", Fair: true, Fencing: true, Shared: true, Semaphores: true, Atomic: true, MinHold: true, Survives: backend.SurvivesProcess,
		Deadlocks: true, Conversions: true, Choice: true, Resizing: true, Values: true,
		Caveat: b.caveat,
	}
}

// Close implements backend.Backend. To other processes, this one is dead: its locks are released.
func (b *Backend) Close() error {
	if !b.queue.close() {
		return nil
	}
	b.control.closing.Store(true)
	b.mu.Lock()
	b.stop(nil)
	b.mu.Unlock()
	b.control.wake(b.control.slot)
	b.queue.users.Wait()
	b.work.Wait()
	b.readers.Close()
	b.replica.rest()
	b.control.close()
	return nil
}

// stop ends all readers and refuses every later call: the backend was closed, or why it cannot be used.
// Clients lose what they hold, and after damage others can get it. mu is held.
func (b *Backend) stop(why error) {
	if b.err == nil {
		b.err = fmt.Errorf("local: %w", backend.ErrClosed)
		if why != nil {
			b.err = fmt.Errorf("%w: %s: %w", b.err, b.replica.dir, why)
		}
	}
	b.readers.End()
	if why != nil && !errors.Is(why, errDeleted) { // in a deleted directory, nobody may get anything more
		b.control.wake(b.control.slot) // watch ends: it must not take the signals of the next process in the slot
		b.control.unlockSlot()
	}
}
