package jobqueue

import (
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/leftover"
	"github.com/lockd-io/lockd/lockapi/plumbing/ticket"
)

// patience is how long the libraries get to end their tickets after the last job. It exceeds a
// partition, the session of a killed process, and a short hold together.
const patience = 8 * ttl

// noteTicket remembers the first stage of a ticket's key, by which listings identify its locks.
func (q *Queue) noteTicket(text string, stage uint64) {
	t, err := ticket.Parse(text)
	if err != nil {
		q.fail(fmt.Errorf("stage %d: %w", stage, err))
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if hash := api.HashHoldKey(t.Key); q.keys[hash] == 0 {
		q.keys[hash] = stage
	}
}

func (q *Queue) explain(left []checker.Leftover) (found []checker.Finding, lost int) {
	q.mu.Lock()
	for i := range left {
		left[i].Stage = q.keys[api.ParseDetached(left[i].Owner).KeyHash]
	}
	q.mu.Unlock()
	return checker.LeftBehind(q.Record.History(), left)
}

// checkLeftovers finds the locks that the jobs have left behind. The processes still run, so that
// they can free them.
func (q *Queue) checkLeftovers(ctx context.Context) ([]checker.Finding, error) {
	left, err := leftover.Await(ctx, q.Backend, patience, func(left []checker.Leftover) bool {
		found, _ := q.explain(left)
		return len(found) == 0
	})
	if err != nil {
		return nil, err
	}
	found, lost := q.explain(left)
	for range lost {
		q.count(Event{kind: lostTicket})
	}
	return found, nil
}

// revokeLeftovers frees even the locks that may await their deadline. The caller's checks of the
// service then expect no holder, so it reports no error.
func (q *Queue) revokeLeftovers(ctx context.Context) {
	_, _ = leftover.Await(ctx, q.Backend, ttl, func(left []checker.Leftover) bool {
		for _, l := range left {
			q.revoke(ctx, l.Name, l.Token)
		}
		return len(left) == 0
	})
}

// revokeTimeout bounds an operator's wait during an outage.
const revokeTimeout = 5 * time.Second

// revoke reports whether the service has confirmed that it ended the hold with a token.
func (q *Queue) revoke(ctx context.Context, name string, token uint64) bool {
	ctx, done := context.WithTimeout(ctx, revokeTimeout)
	defer done()
	forced, err := q.Operator.ForceRelease(ctx, name, 0, api.Token(token))
	return err == nil && forced.Grants > 0
}
