package gocronlockd

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/lockd-io/lockd/lockapi"
)

// unlockWaitMax limits how long an outage delays the scheduler. The release then continues in the
// background.
const unlockWaitMax = 5 * time.Second

// A Locker gives each tick to the first replica that asks. It is safe for concurrent use.
type Locker struct {
	client *lockapi.Client
	prefix string
	skew   time.Duration
}

var _ gocron.Locker = (*Locker)(nil)

// NewLocker returns a Locker whose mutexes are named prefix plus the job's name. It sends nothing.
//
// skew is how far apart the replicas' ticks can be, and how long a tick waits for the service. A
// run keeps its mutex for at least twice that long, so that a late replica does not repeat a fast
// job. It must be less than a quarter of the time between a job's ticks, or some are skipped.
// NewLocker panics unless it is positive.
func NewLocker(client *lockapi.Client, prefix string, skew time.Duration) *Locker {
	if skew <= 0 {
		panic("gocronlockd: NewLocker needs a positive skew")
	}
	return &Locker{client, prefix, skew}
}

// Lock acquires a job's mutex. After any error, gocron skips the tick. It is lockapi.ErrNotAcquired
// if another run has the mutex, or another error of lockapi.Mutex.TryAcquire. After ErrUnknown, the
// other replicas might skip the tick too.
func (l *Locker) Lock(ctx context.Context, key string) (gocron.Lock, error) {
	// A tick that waited out a partition would find the mutex free again, and repeat the job.
	timely, cancel := context.WithTimeout(ctx, l.skew)
	defer cancel()
	grant, err := l.client.Mutex(l.prefix + key).WithMinHold(2 * l.skew).TryAcquire(timely)
	if err == nil {
		return begin(grant)
	}
	if !errors.Is(err, lockapi.ErrNotAcquired) && ctx.Err() == nil {
		slog.Error("gocronlockd: skipping a tick", "job", key, "error", err)
	}
	return nil, err
}

type lock struct {
	grant *lockapi.Grant
	end   func()
}

// begin makes the job a function under Do, so that the client releases nothing while it runs.
func begin(grant *lockapi.Grant) (gocron.Lock, error) {
	job, end := context.WithCancel(context.Background())
	began := make(chan error, 2)
	go func() {
		began <- grant.Do(job, func(context.Context, lockapi.Token) error {
			began <- nil
			<-job.Done()
			return nil
		})
	}()
	if err := <-began; err != nil {
		end()
		return nil, err
	}
	return lock{grant, end}, nil
}

func (l lock) Unlock(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, unlockWaitMax)
	defer cancel()
	defer l.end()
	err := l.grant.Release(ctx)
	if err != nil {
		slog.Error("gocronlockd: another run might have overlapped with this one", "error", err)
	}
	return err
}
