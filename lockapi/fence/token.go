package fence

import (
	"errors"
	"fmt"
	"math"

	"github.com/lockd-io/lockd/lockapi"
)

// ErrStale means that the resource has seen a higher token, so the lock has since been granted to
// another holder. Nothing was written, and anything read earlier may have changed. To continue,
// reacquire the lock and start over. The error message includes both tokens.
var ErrStale = errors.New("stale fencing token: the lock has since been granted to another holder; nothing was written")

// checkOrder returns ErrStale if token is lower than seen.
func checkOrder(token, seen lockapi.Token) error {
	if token < seen {
		return fmt.Errorf("%w (your token is %v, the resource has seen %v)", ErrStale, token, seen)
	}
	return nil
}

// checkToken rejects values that no grant can have. Tokens fit in a database's signed 64-bit
// integer.
func checkToken(token lockapi.Token) error {
	if token == 0 || token > math.MaxInt64 {
		return fmt.Errorf("%w: %v is not a fencing token: use a grant's Token", lockapi.ErrInvalid, token)
	}
	return nil
}
