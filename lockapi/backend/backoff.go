package backend

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

const (
	// backoffMin and backoffMax bound the delay between retries.
	backoffMin = 10 * time.Millisecond
	backoffMax = 500 * time.Millisecond
)

// backoff returns the delay after failure n, counted from 0. Half of it is jitter.
func backoff(n int) time.Duration { return wait.Backoff(n, backoffMin, backoffMax) }

// retryAfterMax caps RetryAfter: an overloaded node must not keep clients away for longer than the
// overload lasts.
const retryAfterMax = 10 * time.Second

// PauseAfter returns how long to wait before retry n, counted from 0, of a call that failed with
// err: an exponential backoff, or the RetryAfter of an *OverloadError, capped at ten seconds. Both
// include jitter.
func PauseAfter(err error, n int) time.Duration {
	d := backoff(n)
	if full := new(OverloadError); errors.As(err, &full) {
		if asked := min(full.RetryAfter, retryAfterMax); asked > 0 {
			d = max(d, asked+rand.N(asked/2+1))
		}
	}
	return d
}
