package gocronlockd

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/lockd-io/lockd/lockapi"
)

// ErrNotLeader means that this replica must not start jobs now.
var ErrNotLeader = errors.New("gocronlockd: this replica does not lead")

const (
	// retryDelay spaces the campaigns, and their log lines, while the service rejects them.
	retryDelay = 5 * time.Second
	// lostInterval is how often a leader that is lost asks whether the service has kept its lock.
	lostInterval = time.Second
)

// An Elector gives all ticks to one replica. It is safe for concurrent use.
type Elector struct{ grant atomic.Pointer[lockapi.Grant] }

var _ gocron.Elector = (*Elector)(nil)

// NewElector campaigns for the named mutex in the background, until the client is closed. Shut the
// scheduler down first, and then close the client.
//
// skew is how far apart the replicas' ticks can be. A new leader waits that long, so that it does
// not repeat its predecessor's last tick. Ticks without a leader are skipped. NewElector panics
// unless skew is positive.
//
// A leader whose lease runs out skips its ticks. After an outage, the same replica leads again.
func NewElector(client *lockapi.Client, name string, skew time.Duration) *Elector {
	if skew <= 0 {
		panic("gocronlockd: NewElector needs a positive skew")
	}
	e := new(Elector)
	go e.campaign(client.Mutex(name), skew)
	return e
}

// IsLeader returns nil if this replica leads, and otherwise ErrNotLeader. It sends nothing.
func (e *Elector) IsLeader(context.Context) error {
	if grant := e.grant.Load(); grant == nil || !grant.Valid() {
		return ErrNotLeader
	}
	return nil
}

func (e *Elector) campaign(mutex *lockapi.Mutex, skew time.Duration) {
	for {
		grant, err := mutex.Acquire(context.Background())
		switch {
		case errors.Is(err, lockapi.ErrClosed):
			return
		case err != nil:
			slog.Error("gocronlockd: cannot campaign, so this replica runs no jobs", "error", err)
			time.Sleep(retryDelay)
		default:
			e.lead(mutex, grant, skew)
		}
	}
}

// lead returns when the service no longer has the grant. gocron does not say when its jobs end, so
// lead releases nothing before then.
func (e *Elector) lead(mutex *lockapi.Mutex, grant *lockapi.Grant, skew time.Duration) {
	ctx := context.Background()
	defer time.AfterFunc(skew, func() { e.grant.Store(grant) }).Stop()
	for {
		valid, cancel := grant.Context(ctx)
		<-valid.Done()
		cancel()
		holders, err := mutex.Holders(ctx)
		isOurs := func(h lockapi.Holder) bool { return h.Token == grant.Token }
		if errors.Is(err, lockapi.ErrClosed) || err == nil && !slices.ContainsFunc(holders, isOurs) {
			_ = grant.Release(ctx) // in case the client has not learned of that
			return
		}
		time.Sleep(lostInterval)
	}
}
