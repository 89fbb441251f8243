//go:build linux || darwin

package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/logging/outage"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/internal/delivery"
	"github.com/lockd-io/lockd/lockapi/job/schedule"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
	"github.com/lockd-io/lockd/lockapi/plumbing/leased"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/query"
)

// All processes append their commands to one log, and each applies the whole log to its own replica
// of the state machine (package fsm). They share a mapped file (control.go) with one slot per
// process (slots.go). The holder of the order lock (order.go) appends to the log. The newest
// records are in the mapped file (tail.go) and move to a log file (log.go) when it runs out of
// space. The log file is replaced before it fills up (compact.go).
//
// backend.go implements the API, queue.go and commit.go append commands, replica.go applies them,
// watch.go waits for events, and checker.go detects dead processes. directory.go keeps cleanup
// tools away and detects deletion, and reset.go starts over after that or a reboot. leased.go has
// the sessions that outlive their process, and collect.go takes a grant back from a paused waiter.
// level.go raises the feature level, and forget.go refuses what a reboot would undo.

// Backend is this process's handle on a lock directory. It implements backend.Backend.
type Backend struct {
	control *control
	caveat  string // see capability.Set
	leased  bool   // its sessions outlive it: see leased.go
	queue   queue
	work    sync.WaitGroup
	stopped chan struct{}  // closed when err is set
	watcher sync.WaitGroup // goroutines that never take the order lock
	end     func()         // ends logOutages
	outages outage.Reporter

	// See forget.go.
	ephemeral bool               // its user accepts what a reboot loses
	uptime    func() api.Instant // of the host

	mu      sync.Mutex // guards the fields below; taken after the order lock, never before
	replica *replica
	level   api.Level // of the directory; never changes while this process has it open
	readers delivery.Table
	calls   []*call             // the calls in the entry being applied, if it is ours
	woken   map[uint32]struct{} // slots of the processes that an entry affects
	err     error               // why the backend has stopped

	uncollected []api.Outcome // events that await collect

	planned api.Instant // when watch polls next
	polled  uint64      // log position at the last poll
	waited  bool        // a local session was waiting at the last poll
	checks  bool        // this process was the checker at the last poll
	checked api.Instant // when the directory was last found intact
	old     api.Instant // when the file times next need refreshing
}

var _ backend.Backend = (*Backend)(nil)

// Open opens a lock directory, creating it if necessary. ctx applies only to opening. The error is
// backend.ErrInvalid if processes on this host cannot share dir.
//
// After a reset, Capabilities has a Caveat for every process until one has opened a session, so a
// process that only inspects the directory does not use up the warning. lockapi.New logs it.
//
// A new directory gets the previous release's feature level, and Open never raises a directory's.
// To ask for another, open local:///DIRECTORY?level=N.
func Open(ctx context.Context, dir string) (*Backend, error) {
	return openAt(ctx, dir, 0)
}

// openAt is Open with the lowest feature level that the directory should have, or 0 for any.
func openAt(ctx context.Context, dir string, level api.Level) (*Backend, error) {
	dir = filepath.Clean(dir) // as filepath.Join does for its files: after a symlink, .. leads elsewhere
	c, err := (*control)(nil), errDeleted
	for errors.Is(err, errDeleted) && ctx.Err() == nil {
		if err = prepare(dir); err == nil {
			c, err = openControl(ctx, dir, level)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("local: %w", err)
	}
	b := &Backend{control: c, stopped: make(chan struct{}), woken: make(map[uint32]struct{})}
	if b.leased = leased.Requested(ctx); b.leased {
		c.me |= leasedWriter
	}
	b.uptime = c.machineTime
	b.queue.direct[0] = new(call)
	b.replica = &replica{
		dir: dir, control: c, applied: b.deliver, restored: b.deliverMissed, background: b.work.Go,
	}
	if err := cmp.Or(c.reserveTokens(time.Now()), b.replica.catchUp()); err != nil {
		c.close()
		return nil, fmt.Errorf("local: %w", err)
	}
	b.level = b.replica.state.Level()
	b.caveat = c.caveat(b.level, level)
	b.checkDeleted()
	running, end := context.WithCancel(context.Background())
	b.end = end
	b.work.Go(b.watch)
	//fault:deletion-unnoticed skip
	b.watcher.Go(b.watchDirectory)
	b.watcher.Go(b.keepReserving)
	b.watcher.Go(func() { b.logOutages(running) })
	return b, nil
}

// caveat returns the warnings for a process that has just opened the directory.
func (c *control) caveat(level, wanted api.Level) string {
	var all []string
	lower := c.levelWarning(level, wanted)
	for _, warning := range []string{loss(c.unreported.Load()).warning(), confined(c.dir), lower} {
		if warning != "" {
			all = append(all, c.dir.Name()+": "+warning)
		}
	}
	return strings.Join(all, "; ")
}

// Do implements backend.Backend. If another process is paused in the middle of an append, Do waits
// for it until ctx is done.
func (b *Backend) Do(ctx context.Context, c api.Command) (r api.Result, _ error) {
	if err := ctx.Err(); err != nil {
		return api.Result{}, fmt.Errorf("local: %w: %w", backend.ErrUnavailable, err)
	}
	if err := b.queue.enter(); err != nil {
		return api.Result{}, err
	}
	defer b.queue.leave()
	if refusal := c.Validate(b.level); refusal.Status != 0 {
		if refusal.Status == api.StatusLevel && refusal.RequiredLevel() > 0 {
			refusal.SetAdvice(adviceToRaise(b.replica.dir, refusal.RequiredLevel()))
		}
		return refusal, nil // it could not be decoded from the log
	}
	if !c.Op.ClientMaySend() && c.Op != api.OpRead { // only nodes may send it
		return api.Result{Status: api.StatusLevel}, nil
	}
	if refusal := b.checkKept(&c); refusal.Status != 0 {
		return refusal, nil
	}
	backend.Admit(&c, schedule.Evaluate, backend.HostClock)
	if c.Op == api.OpOpen {
		if !b.leased {
			b.control.noteTTL(&c)
			c.TTL = api.TTLMax // the session ends with this process
		}
		b.control.unreported.Store(0)
	}
	if schedule.LimitsAttempts(&c) {
		return b.doLimited(ctx, &c)
	}
	if done, err := b.doDirectly(&c, &r); done {
		return r, err
	}
	return b.doQueued(ctx, &c)
}

// doQueued queues c, and waits for its result.
func (b *Backend) doQueued(ctx context.Context, c *api.Command) (api.Result, error) {
	a := newCall(c)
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
		return api.Result{}, backend.Explain(b, fmt.Errorf("local: %w: %w", backend.ErrUnavailable, context.Cause(ctx)))
	}
	<-a.done // already being appended
	return a.result, a.err
}

// Attach implements backend.Backend.
func (b *Backend) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	return b.readers.Attach(ctx, a, b.Do)
}

// Inspect implements backend.Backend.
func (b *Backend) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if q.Stale {
		b.refresh()
	} else if _, err := b.Do(ctx, api.Command{Op: api.OpRead}); err != nil {
		return backend.View{}, err
	}
	b.mu.Lock()
	if b.err != nil {
		defer b.mu.Unlock()
		return backend.View{}, b.err
	}
	v := b.replica.state.View()
	b.mu.Unlock()
	return query.Run(q, v, backend.HostClock)
}

// refresh applies the published records, unless another process is appending.
func (b *Backend) refresh() {
	if b.queue.enter() == nil {
		defer b.queue.leave()
		if b.control.tryLock() {
			b.mu.Lock()
			_ = b.advance() // on error the view is merely staler
			b.mu.Unlock()
			b.control.unlock()
		}
	}
}

// follow applies the records in the log files. It is called before taking the order lock, so that
// other processes do not wait while an idle one catches up. It returns false once the backend is
// closed or stopped.
func (b *Backend) follow() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	_ = b.apply(b.replica.catchUp) // advance will report it
	return b.err == nil
}

// advance applies every record. mu and the order lock are held.
func (b *Backend) advance() error {
	err := b.apply(b.replica.advance)
	if err == nil {
		b.collect()
	}
	return err
}

// apply applies records. A permanent error stops the backend. After a transient one, such as
// running out of file descriptors, the next call retries. mu is held.
func (b *Backend) apply(records func() error) error {
	if b.err != nil {
		return b.err
	}
	err := records()
	switch {
	case err == nil:
		return nil
	case !b.control.intact(): // the logs are gone too
		b.stop(errDeleted)
	case !b.control.logged(): // treat as deleted, so that each process notices before its locks are granted again
		_ = b.control.abandon()
		b.stop(errDeleted)
	case errors.Is(err, errDamaged), errors.Is(err, errDiverged), errors.Is(err, fsmbug.Err):
		b.stop(err)
	default:
		return fmt.Errorf("local: %w: %w", backend.ErrUnavailable, err)
	}
	return b.err
}

// Capabilities implements backend.Backend.
func (b *Backend) Capabilities() capability.Set {
	return capability.Set{
		Backend: "local", Fair: true, Fencing: true, Shared: true, Semaphores: true, Atomic: true, MinHold: true,
		Survives:  capability.SurvivesProcess,
		Deadlocks: true, Conversions: true, Choice: true, Resizing: true, Values: true, Jobs: true,
		Recalls: true, Detach: true, Tokens: capability.TokensInSequence, Expiry: b.leased,
		Caveat: b.caveat,
	}
}

// Close implements backend.Backend. Other processes treat this one as dead, and release its locks
// unless its sessions are leased.
func (b *Backend) Close() error {
	if !b.queue.close() {
		return nil
	}
	b.disconnectOwn()
	b.mu.Lock()
	if b.err == nil { // otherwise the state may be corrupt
		b.resign()
	}
	b.stop(nil)
	b.mu.Unlock()
	b.queue.users.Wait()
	b.work.Wait()
	b.end()
	b.watcher.Wait()
	b.readers.Close()
	b.replica.closeLog()
	b.control.close()
	return nil
}

// stop ends all readers and makes all calls fail, even those that wait for the order lock. why is
// nil for Close. Clients lose their locks; after corruption, other processes can acquire them. mu
// is held.
func (b *Backend) stop(why error) {
	if b.err != nil {
		return
	}
	b.err = fmt.Errorf("local: %w", backend.ErrClosed)
	if why != nil {
		b.err = fmt.Errorf("%w: %s: %w", b.err, b.replica.dir, why)
	}
	close(b.stopped)
	//fault:stopped-backend-waits skip
	b.control.closing.Store(true)
	b.control.wake(b.control.slot) // end watch, or it would take the signals of the slot's next process
	b.readers.End()
	if why != nil && !errors.Is(why, errDeleted) { // a deleted directory must grant nothing more
		b.control.unlockSlot()
	}
}
