package operate

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

// --until names a wall-clock time, but the cluster takes a TTL that counts from the grant. At
// 15:00, --until 16:00 asks for one hour. If the lock is granted only at 15:20, it would be held
// until 16:20. So the TTL is computed again after each wait: for the cluster, and for the lock.

// holdMin is the shortest manual hold. A shorter one would expire before the command could report
// it.
const holdMin = time.Second

// setExpiry validates --for, --until and --wait, and sets the request's TTL.
func (h *holdCommand) setExpiry(hasFor bool) (err error) {
	switch {
	case h.life < 0 || h.Wait < 0:
		return cli.Usagef("--for and --wait must not be negative")
	case h.life > 0 && h.life < holdMin:
		return cli.Usagef("--for %v: must be at least %v, or 0 to hold the lock until you free it", h.life, holdMin)
	case hasFor && h.until != "":
		return cli.Usagef("--for and --until both set the expiry: use one or the other")
	case hasFor:
		h.Life = api.Duration(h.life)
	case h.until == "":
		h.Life = api.KeepTTL
	default:
		if h.end, err = cli.ParseUntil(h.until, time.Now()); err != nil {
			return cli.Usagef("--until %s: %w", h.until, err)
		}
		h.Life = h.lifeLeft()
		h.Wait = min(h.Wait, time.Until(h.end))
	}
	return nil
}

// shortenToEnd takes the wait for the cluster off the time that --until leaves.
func (h *holdCommand) shortenToEnd() error {
	if h.end.IsZero() {
		return nil
	}
	left := time.Until(h.end)
	if left <= 0 {
		return cli.Error(cli.ExitUnavailable, fmt.Errorf("--until %s passed before the cluster was available", h.until))
	}
	h.Life = h.lifeLeft()
	h.Wait = min(h.Wait, left)
	return nil
}

// lifeLeft returns the TTL with which a hold that begins now ends at --until.
func (h *holdCommand) lifeLeft() api.Duration { return api.Duration(max(time.Until(h.end), holdMin)) }

// outlastsUntil reports whether a hold that was just granted ends noticeably after --until.
func (h *holdCommand) outlastsUntil() bool {
	return !h.end.IsZero() && h.Life-h.lifeLeft() > api.Duration(holdMin)
}

// correctExpiry updates a granted hold so that it ends at --until. If that fails, the lock is held
// all the same, so it only warns.
func (h *holdCommand) correctExpiry(
	ctx context.Context, cluster manualHolder, granted jsondoc.Lock, stderr io.Writer,
) (held bool, lock jsondoc.Lock) {
	h.Life = h.lifeLeft()
	h.Wait = 0
	held, lock, err := cluster.Hold(ctx, h.HoldRequest)
	if err != nil {
		fmt.Fprintf(stderr, "lockd: warning: the hold might outlast --until %s: %v\n", h.until, err)
		return true, granted
	}
	return held, lock
}
