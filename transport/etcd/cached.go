package etcd

import (
	"context"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// recallFor recalls the cached locks that a transaction tries to acquire, and waits for their
// holders' responses. The transaction would recall them too, but it returns immediately, and a
// client that only tries would give up because of the holder's placeholder.
func (s *server) recallFor(ctx context.Context, t *keyspace.Txn) error {
	var room [1]string
	names, who := room[:0], s.service.Authorizer.CallerOf(ctx)
	for name := range t.Locks {
		if api.ValidName(name) && who.MayDo(actionPut, name) && s.service.IsCached(ctx, name) {
			names = append(names, name)
		}
	}
	if len(names) == 0 { // nearly always, and then without a timer
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := s.service.Recall(limited, names...); err != nil {
		return timeoutError(ctx, err)
	}
	return nil
}
