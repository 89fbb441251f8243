package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A detach without a response has left either the grant or a detached hold whose ticket no caller
// has. The client ends both: it abandons the detach, and releases the grant.

// giveUpDetach withdraws a detach that might have executed, and returns its caller's error.
func (s *Session) giveUpDetach(ctx context.Context, d *pendingDetach, failure error) error {
	s.mu.Lock()
	defer s.unlock()
	g := d.grant
	s.expire(s.now())
	if s.detachOf(g) != d {
		return withdrawnDetachError(useError(g.cause))
	}
	why := cmp.Or(g.cause, ctx.Err(), failure)
	s.withdrawDetach(d, errDetachUnknown, false)
	return withdrawnDetachError(why)
}

func withdrawnDetachError(why error) error {
	if errors.Is(why, backend.ErrUnknown) {
		return fmt.Errorf("%w; the client gives up the lock", why)
	}
	return fmt.Errorf("%w; the client gives up the lock: %w", backend.ErrUnknown, why)
}

// withdrawDetach ends the grant with cause, unless it has ended, and withdraws its undecided detach
// in the background. That counts as the grant's release, with Frees as given. mu must be held.
func (s *Session) withdrawDetach(d *pendingDetach, cause error, frees bool) {
	g := d.grant
	s.removeDetach(d)
	s.finish(g, cause)
	s.endRetention(g)
	s.keepAheadOfClose(g)
	// Not spawn: the hold outlives a session that has ended.
	go func() {
		d.stop()
		var over error
		//fault:unknown-detach-stays skip
		_, over = s.complete(&d.undo, d.sent)
		s.settleCommand(&d.cmd)
		if over == nil {
			_, over = s.complete(&api.Command{Op: api.OpRelease, Grant: g.id, Frees: frees}, 0)
		}
		if errors.Is(s.cause(), backend.ErrSessionGone) {
			s.client.Go(func() { s.client.freeStranded(&d.cmd) })
		}
		g.released(&api.Result{Status: api.StatusOK}, over) // one of the two finds nothing to end
	}()
}

// withdrawDetaches withdraws the detaches of a session that is about to close. mu must be held.
func (s *Session) withdrawDetaches() {
	for len(s.detaches) > 0 {
		s.withdrawDetach(s.detaches[0], backend.ErrClosed, false)
	}
}

// freeStranded frees the hold that a detach might have left before its session ended, as in a long
// partition. Only that session could abandon it, but the next one can resume it.
func (c *Client) freeStranded(detach *api.Command) {
	ctx, cancel := context.WithTimeout(Within(c.Draining(), nil), time.Duration(detach.MaxHold))
	defer cancel()
	if g, err := c.acquireInSessions(ctx, resumeRequest(detach.HoldKey, detach.Specs[0].Name), false, nil); err == nil {
		_ = g.Release(ctx) // at worst, the hold expires
	}
}
