package backend

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

const (
	// backoffMin and backoffMax are for sending a command again. Backends retry by
	// themselves; this is for those that return at once.
	backoffMin = 10 * time.Millisecond
	backoffMax = 500 * time.Millisecond
)

// backoff is the pause after the n-th failure, counted from 0; half of it is random.
func backoff(n int) time.Duration { return wait.Backoff(n, backoffMin, backoffMax) }

// retryAfterMax is the longest RetryAfter that a client respects: an overloaded node must
// not keep clients away for longer than the overload lasts.
const retryAfterMax = 10 * time.Second

// PauseAfter is how long to wait before the n-th retry, counted from 0, of a call that has
// failed with err: a backoff, or the RetryAfter of an *OverloadError in err, up to ten
// seconds; both with a random part. Client and backends use it.
func PauseAfter(err error, n int) time.Duration {
	d := backoff(n)
	if full := new(OverloadError); errors.As(err, &full) {
		if asked := min(full.RetryAfter, retryAfterMax); asked > 0 {
			d = max(d, asked+rand.N(asked/2+1))
		}
	}
	return d
}
