package adapter

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// Renewed returns the grant for a lock whose library does not renew it, so that all such services
// get the same careful client. sent is the time before the acquire was sent.
//
// It calls renew every third of the TTL, and sooner after an error. The grant is valid until renew
// reports that the lock is lost, or for nine tenths of the TTL after the last successful request
// was sent. It never becomes valid again.
func Renewed(sent time.Time, ttl time.Duration, renew func(context.Context) (held bool, err error),
	release func(context.Context) error) *Grant {
	var validFor atomic.Int64 // since sent
	validFor.Store(int64(ttl * 9 / 10))
	valid := func() bool { return time.Since(sent) < time.Duration(validFor.Load()) }
	ctx, stop := context.WithCancel(context.Background())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for pause := ttl / 3; wait.For(ctx, nil, pause) && valid(); {
			attempt, done := context.WithTimeout(context.Background(), ttl/6)
			began := time.Since(sent)
			held, err := renew(attempt)
			done()
			switch {
			case err != nil:
				pause = ttl / 40
			case held && valid():
				pause = ttl / 3
				validFor.Store(int64(began + ttl*9/10))
			default:
				validFor.Store(0)
			}
		}
	}()
	return &Grant{
		Check: func(context.Context) (bool, error) { return valid(), nil },
		Release: func(ctx context.Context) error {
			stop()
			<-stopped
			return release(ctx)
		},
	}
}
