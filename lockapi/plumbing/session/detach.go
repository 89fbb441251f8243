package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
	"github.com/lockd-io/lockd/lockapi/plumbing/ticket"
)

// A detach replaces a grant with a hold that outlives the session. So either its caller gets the
// ticket, or the detach is withdrawn (giveUpDetach): nothing else would free that hold before
// its max hold. Whichever first removes it from Session.detaches decides which.

var (
	// errDetached is the cause of a grant that Detach has ended. It counts as a release.
	errDetached      = fmt.Errorf("the grant was detached: %w", context.Canceled)
	errUseOfDetached = fmt.Errorf("%w: the grant was detached", backend.ErrNotHeld)
	errDetachUnknown = fmt.Errorf("%w: a detach had no response, so the client has given up the lock", backend.ErrLost)
	errDetachOverdue = fmt.Errorf("%w: a detach had no response within its max hold", backend.ErrLost)
)

// A pendingDetach is a detach without an outcome. It is immutable once it is in Session.detaches.
type pendingDetach struct {
	grant  *Grant
	ticket *ticket.Ticket
	cmd    api.Command
	// undo abandons cmd. It is numbered in advance, because cmd's number stays unsettled until undo
	// has its response: if the window filled up behind cmd, undo could never get one.
	undo api.Command
	sent time.Duration
	// ends is the earliest local time at which the new hold can expire. From then on the lock might
	// be free, so the grant is no longer valid.
	ends time.Duration
	stop context.CancelFunc // ends the caller's wait
}

// Detach ends the grant, and leaves its locks held for a new ticket. See lockapi.Grant.Detach.
func (g *Grant) Detach(ctx context.Context, maxHold time.Duration) (string, error) {
	t := ticket.New(g.specs())
	if _, err := g.detach(ctx, t, maxHold); err != nil {
		return "", err
	}
	return t.Text(), nil
}

// HandOff detaches the grant, and passes the ticket to enqueue, whose error it returns separately.
// See lockapi.Grant.HandOff.
func (g *Grant) HandOff(
	ctx context.Context, maxHold time.Duration, enqueue func(context.Context, string) error,
) (failure, err error) {
	t := ticket.New(g.specs())
	if g.ticket != nil {
		t = g.ticket.Next()
	}
	c := g.session.client
	keepsTicket, err := g.detach(ctx, t, maxHold)
	if err != nil {
		return nil, err
	}
	if !keepsTicket {
		defer c.finishes.expect(t)()
	}
	isEnqueued := false
	defer func() { // also after a panic
		//fault:failed-handoff-keeps-ticket false
		if !isEnqueued && !keepsTicket {
			patient, cancel := context.WithTimeout(context.WithoutCancel(ctx), g.TTL())
			defer cancel()
			_ = c.finish(t).await(patient) // it continues, and Close reports a refusal
		}
	}()
	failure = enqueue(ctx, t.Text())
	isEnqueued = failure == nil
	return failure, nil
}

// detach parks the grant's locks for t. For keepsTicket, see api.Result.KeepsTicket.
func (g *Grant) detach(ctx context.Context, t *ticket.Ticket, maxHold time.Duration) (keepsTicket bool, err error) {
	s := g.session
	if err := cmp.Or(s.client.checkDetaches(), checkMaxHold(maxHold), g.endedError(), g.checkDetachable()); err != nil {
		return false, err
	}
	if err := g.awaitDecided(ctx); err != nil { // an abandoned upgrade has another ID until it is undone
		return false, err
	}
	within, release := backend.Join(ctx, s.ctx)
	defer release()
	within, stop := context.WithCancel(within)
	defer stop()
	d := &pendingDetach{grant: g, ticket: t, cmd: t.Command(api.OpDetach), stop: stop}
	d.cmd.Grant, d.cmd.MaxHold = g.id, api.Duration(maxHold)
	if err := s.beginDetach(ctx, d); err != nil {
		return false, cmp.Or(g.endedError(), err)
	}
	overdue := time.AfterFunc(d.ends-s.now(), func() { g.Valid() }) // cancels its contexts
	defer overdue.Stop()
	r, err := s.do(within, &d.cmd, retryUnavailable)
	if err == nil && r.Status == api.StatusLevel {
		err = s.confirmRefusal(within, d)
	}
	return r.KeepsTicket(), s.endDetach(ctx, d, &r, err)
}

func (c *Client) checkDetaches() error {
	if c.capabilities.Detach {
		return nil
	}
	return fmt.Errorf("%w; use a cluster, or local:// on one host", c.unsupported("detaching and resuming a lock"))
}

// checkDetachable returns ErrInvalid for a grant that the state machine would refuse to detach.
func (g *Grant) checkDetachable() error {
	var why string
	switch {
	case g.run != nil:
		why = "is a job's run: acquire a separate mutex for the worker"
	case g.term != nil:
		why = "is a leadership: acquire a separate mutex for the worker"
	case g.count > 1:
		why = "has re-entered its lock: release it, and detach the owner's first grant"
	case g.hasMinHold:
		why = "has a min hold: acquire it without one"
	default:
		return nil
	}
	return fmt.Errorf("%w: this grant cannot be detached, because it %s", backend.ErrInvalid, why)
}

// beginDetach numbers d's commands, and adds it to the session. On error nothing was sent.
func (s *Session) beginDetach(ctx context.Context, d *pendingDetach) error {
	for {
		if err := ctx.Err(); err != nil {
			return unsentError(ctx, err)
		}
		var err error
		if d.sent, err = s.issue(ctx, &d.cmd, nil, Ordinary); err != nil {
			return unsentError(ctx, err)
		}
		if added, err := s.addDetach(d); added || err != nil {
			return err
		}
	}
}

// addDetach adds d, whose command has a number. Otherwise it settles that number, and without an
// error the window has filled up since.
func (s *Session) addDetach(d *pendingDetach) (added bool, err error) {
	s.mu.Lock()
	defer s.unlock()
	g := d.grant
	s.expire(s.now())
	if err = useError(g.cause); err == nil && s.detachOf(g) != nil {
		err = fmt.Errorf("%w: another detach of this grant is in progress", backend.ErrInvalid)
	}
	if err != nil || s.window.free(0) <= 0 {
		s.settleSeq(d.cmd.Seq)
		return false, err
	}
	d.undo = api.Command{Op: api.OpAbandon, Target: d.cmd.Seq}
	s.stamp(&d.undo, s.take(Urgent, ""))
	maxHold := time.Duration(d.cmd.MaxHold)
	d.ends = d.sent + maxHold - lease.Margin(maxHold)
	s.detaches = append(s.detaches, d)
	if g.contexts != nil {
		g.contexts.until.Store(0) // its deadline might have moved backward
	}
	return true, nil
}

// detachOf returns the grant's detach that has no outcome yet, or nil. mu must be held.
func (s *Session) detachOf(g *Grant) *pendingDetach {
	for _, d := range s.detaches {
		if d.grant == g {
			return d
		}
	}
	return nil
}

// removeDetach reports whether d was still undecided. mu must be held.
func (s *Session) removeDetach(d *pendingDetach) bool {
	i := slices.Index(s.detaches, d)
	if i >= 0 {
		s.detaches = slices.Delete(s.detaches, i, i+1)
	}
	return i >= 0
}

// expireDetaching ends the grants whose detach might have left a hold that has expired by now. mu
// must be held.
func (s *Session) expireDetaching(now time.Duration) {
	for _, d := range s.detaches {
		//fault:grant-outlives-detached-hold false
		if now >= d.ends {
			s.expireGrant(d.grant, errDetachOverdue)
		}
	}
}

// confirmRefusal returns nil if a detach that a node has refused has left the grant alone, and
// always will. The refusal does not prove that: a fleet's replicas can differ in what they accept,
// and an earlier attempt might have reached another.
func (s *Session) confirmRefusal(ctx context.Context, d *pendingDetach) error {
	if _, err := s.do(ctx, &d.undo, retryAlways); err != nil {
		return backend.ErrUnknown
	}
	probe := api.Command{Op: api.OpExtend, Grant: d.grant.id, MaxHold: 1}
	r, _, err := s.command(ctx, &probe, Urgent, retryAlways, func() {})
	if err != nil || r.Status != api.StatusOK {
		return backend.ErrUnknown
	}
	return nil
}

// endDetach acts on the response r to a detach, or on its failure, and returns the caller's error.
func (s *Session) endDetach(ctx context.Context, d *pendingDetach, r *api.Result, failure error) error {
	if failure == nil {
		s.endIfCopied(r.Status)
		s.endIfGone(r)
		if err := backend.ErrorOf(*r); EndsSession(r.Status) || !r.Status.Known() || errors.Is(err, backend.ErrUnknown) {
			failure = err // an earlier attempt might have executed
		}
	}
	g := d.grant
	if failure != nil && !neverSent(failure) {
		return s.giveUpDetach(ctx, d, failure)
	}
	s.mu.Lock()
	defer s.unlock()
	if !s.removeDetach(d) {
		return withdrawnDetachError(useError(g.cause))
	}
	s.settleSeq(d.cmd.Seq)
	s.settleSeq(d.undo.Seq)
	if failure != nil {
		return cmp.Or(useError(g.cause), unsentError(ctx, failure))
	}
	if r.Status == api.StatusOK {
		g.detached()
	}
	s.credit(d.sent, s.now(), r)
	switch r.Status {
	case api.StatusNotHeld:
		s.lose(g, errGone)
		return useError(g.cause)
	case api.StatusModeConflict:
		return fmt.Errorf("%w: this grant cannot be detached: release the owner's other grants of its locks, "+
			"and acquire them without a hold key or a min hold", backend.ErrConflict)
	default:
		return backend.ErrorOf(*r)
	}
}

// detached ends a grant that a detached hold has replaced. The service had it until then, so an
// interruption no longer matters. mu must be held.
func (g *Grant) detached() {
	g.session.replace(g, errDetached)
	g.stopEnclosing()
	if g.contexts != nil {
		g.contexts.workLoss = nil
	}
}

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
// in the background. That counts as the grant's release, which also ends its ticket if frees is
// set. mu must be held.
func (s *Session) withdrawDetach(d *pendingDetach, cause error, frees bool) {
	g := d.grant
	s.removeDetach(d)
	s.endGrant(g, cause)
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
			_, over = s.complete(&api.Command{Op: api.OpRelease, Grant: g.id}, 0)
		}
		isNextStage := g.ticket != nil && g.ticket.Key == d.ticket.Key
		if errors.Is(s.cause(), backend.ErrSessionGone) && !isNextStage { // only that session could abandon it
			s.client.finish(d.ticket)
		}
		if frees {
			s.client.finish(g.ticket)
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
