package workload

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
)

// redisQueueTTL is how long Redis keeps a queue after its last request. All waiters share one of
// its entries, so none removes it.
const redisQueueTTL = 3*time.Second + 100*time.Millisecond

// remains are what the clients of a Load might have left in the service.
type remains struct {
	ended time.Time // when the last client exited

	mu       sync.Mutex      // guards the fields below
	sessions []leftSession   // oldest first
	values   map[string]bool // by the name of their lock
}

type leftSession struct {
	*session
	expired time.Time // unless the service was down; see leftoverTTLs
}

func (r *remains) addSession(s *session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	for len(r.sessions) > 0 && r.sessions[0].expired.Before(now) {
		r.sessions = r.sessions[1:]
	}
	r.sessions = append(r.sessions, leftSession{s, now.Add(leftoverTTLs * s.client.load.TTL)})
}

func (r *remains) addValue(of history.LockSpec) {
	if of.Mode != history.Exclusive { // the service must reject it
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.values == nil {
		r.values = make(map[string]bool)
	}
	r.values[of.Name] = true
}

// Clean closes the sessions that Run has left open, and removes the values that it has stored,
// which would never expire. It records nothing, and would hide a lock from AwaitNoHolders, so call
// it last. It stops at the first request that fails or exceeds Timeout.
func (l *Load) Clean(ctx context.Context) error {
	defer l.running.Wait()
	for _, s := range slices.Backward(l.remains.sessions) {
		if err := s.discard(ctx); err != nil {
			return fmt.Errorf("close a session: %w", err)
		}
	}
	if l.Backends[0].Capabilities().Backend == "redis" {
		wait.For(ctx, nil, time.Until(l.remains.ended.Add(redisQueueTTL)))
	}
	if len(l.remains.values) == 0 {
		return nil
	}
	client, err := lockapi.New(l.Backends[0], lockapi.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	for name := range l.remains.values {
		if err = l.removeValue(ctx, client, name); err != nil {
			break
		}
	}
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	return errors.Join(err, client.Close(ctx))
}

// discard closes a session that its client has left, even if it never learned the ID.
func (s *session) discard(ctx context.Context) error {
	s.ctx, s.stop = context.WithCancel(ctx)
	defer s.stop()
	s.client.pinned = s.client.separate // its node might be down
	if s.id == 0 {
		r, err := s.client.sendWithRetry(ctx, nil, s.opening)
		if err != nil || r.Status != api.StatusOK {
			return err
		}
		s.id = r.Session
	}
	_, err := s.client.sendWithRetry(ctx, s, s.numbered(api.Command{Op: api.OpClose}))
	return err
}

func (l *Load) removeValue(ctx context.Context, client *lockapi.Client, name string) error {
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	grant, err := client.Mutex(name).Acquire(ctx)
	if err != nil {
		return err
	}
	return errors.Join(grant.Store(ctx, ""), grant.Release(ctx))
}
