// Package tusdlockd locks tusd's uploads in lockd, so that several servers can share one store.
//
//	composer.UseLocker(tusdlockd.New(client, "uploads/"))
//	...
//	http.Handle("/files/", http.StripPrefix("/files/", tusdlockd.Middleware(uploads)))
//
// When a client resumes an upload at another server, the request that holds the lock is
// interrupted. That needs a backend with capability.Set.Recalls, such as a cluster. A request is
// also interrupted when its lock is lost. tusd's stores check no fencing tokens, so they can still
// write the data that they had read by then.
//
// Experimental: it can change or be removed in a minor release.
package tusdlockd

import (
	"context"
	"errors"
	"time"

	"github.com/tus/tusd/v2/pkg/handler"

	"github.com/lockd-io/lockd/lockapi"
)

// unlockWaitMax limits how long an outage delays a response. The release then continues in the
// background.
const unlockWaitMax = time.Second

// A Locker provides one mutex per upload. It is safe for concurrent use.
type Locker struct {
	client *lockapi.Client
	prefix string
}

var _ handler.Locker = (*Locker)(nil)

// New returns a Locker whose mutexes are named prefix plus the upload's ID. It sends nothing.
//
// A dead server keeps its locks for the client's TTL, so keep that below tusd's AcquireLockTimeout,
// as the defaults do.
func New(client *lockapi.Client, prefix string) *Locker { return &Locker{client, prefix} }

// NewLock returns the lock of an upload, and never fails. Its Lock returns the errors of
// lockapi.Mutex.Acquire, which also match handler.ErrLockTimeout if the context has ended. Its
// Unlock returns those of lockapi.Grant.Release, or lockapi.ErrNotHeld if it was never locked.
func (l *Locker) NewLock(id string) (handler.Lock, error) {
	return &lock{mutex: l.client.Mutex(l.prefix + id)}, nil
}

type lock struct {
	mutex *lockapi.Mutex
	grant *lockapi.Grant
	work  context.Context // of the function under the grant
	end   func()          // ends that function
}

func (l *lock) Lock(ctx context.Context, requestUnlock func()) error {
	grant, err := l.mutex.Acquire(ctx)
	if err != nil && ctx.Err() != nil {
		return errors.Join(handler.ErrLockTimeout, err)
	}
	if err != nil {
		return err
	}
	if err := l.begin(grant, requestUnlock); err != nil {
		return err
	}
	if body, ok := ctx.Value(bodyKey{}).(*lockedBody); ok {
		body.lock.Store(l)
	}
	return nil
}

// begin makes the request a function under Do, so that the client releases nothing before Unlock.
func (l *lock) begin(grant *lockapi.Grant, requestUnlock func()) error {
	request, end := context.WithCancel(context.Background())
	l.grant, l.end = grant, end
	began := make(chan error, 2)
	go func() {
		began <- grant.Do(request, func(work context.Context, _ lockapi.Token) error {
			l.work = work
			began <- nil
			watch(work, grant, requestUnlock)
			<-request.Done()
			return nil
		})
	}()
	return <-began
}

// watch calls requestUnlock once the grant is wanted, or its work must stop before Unlock.
func watch(work context.Context, grant *lockapi.Grant, requestUnlock func()) {
	select {
	case <-grant.Wanted():
	case <-work.Done():
	}
	if !errors.Is(context.Cause(work), context.Canceled) {
		requestUnlock()
	}
}

func (l *lock) Unlock() error {
	if l.grant == nil {
		return lockapi.ErrNotHeld
	}
	ctx, cancel := context.WithTimeout(context.Background(), unlockWaitMax)
	defer cancel()
	defer l.end()
	return l.grant.Release(ctx)
}
