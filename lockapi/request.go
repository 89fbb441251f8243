package lockapi

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm"
)

// A request has the arguments of an acquire by a Mutex, RWMutex, Semaphore or All. It does
// not change.
type request struct {
	client  *Client
	want    fsm.LockSpec   // if it is for one name
	wants   []fsm.LockSpec // if it is for several
	owner   string
	maxHold time.Duration
	minHold time.Duration
	waiters int      // the most that may wait; 0 is no limit
	need    int      // how many of wants are enough; 0 is all
	pending *Pending // if it runs in the background
}

// acquire is Acquire and TryAcquire of all of them.
func (q *request) acquire(ctx context.Context, wait bool) (*Grant, error) {
	if err := q.validate(); err != nil {
		return nil, q.wrapError(err)
	}
	for {
		if err := ctx.Err(); err != nil {
			return nil, q.wrapError(err) // nothing was sent, or the caller has given up
		}
		s, err := q.client.session(ctx)
		if err == nil {
			var g *Grant
			if g, err = s.acquire(ctx, q, wait); err == nil {
				return g, nil
			}
		}
		// If the session has ended, the caller has not got a grant yet, and only
		// loses its place in the queue: try again.
		if !errors.Is(err, ErrSessionGone) {
			return nil, q.wrapError(err)
		}
	}
}

func (q *request) wrapError(err error) error {
	if q.wants == nil {
		return wrapError("acquire", q.want.Name, err)
	}
	return fmt.Errorf("lockapi: acquire %s: %w", quotedNames(q.wants), err)
}

// quotedNames has the first names, for messages.
func quotedNames(wants []fsm.LockSpec) string {
	const named = 3
	var names []string
	for i := range wants[:min(len(wants), named)] {
		names = append(names, strconv.Quote(wants[i].Name))
	}
	if more := len(wants) - named; more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}
