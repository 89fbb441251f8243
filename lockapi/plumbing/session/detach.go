package session

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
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
	grant *Grant
	cmd   api.Command
	// undo abandons cmd. It is numbered in advance, because cmd's number stays unsettled until undo
	// has its response: if the window filled up behind cmd, undo could never get one.
	undo api.Command
	sent time.Duration
	// ends is the earliest local time at which the new hold can expire. From then on the lock might
	// be free, so the grant is no longer valid.
	ends time.Duration
	stop context.CancelFunc // ends the caller's wait
}

// Detach ends the grant, and leaves its lock held for the ticket. See lockapi.Grant.Detach.
func (g *Grant) Detach(ctx context.Context, maxHold time.Duration) (ticket string, err error) {
	s := g.session
	if err := cmp.Or(s.client.checkDetaches(), checkMaxHold(maxHold), g.endedError(), g.checkDetachable()); err != nil {
		return "", err
	}
	within, release := backend.Join(ctx, s.ctx)
	defer release()
	within, stop := context.WithCancel(within)
	defer stop()
	d := &pendingDetach{grant: g, stop: stop, cmd: api.Command{
		Op: api.OpDetach, Grant: g.id, Specs: []api.LockSpec{{Name: g.spec.Name}},
		HoldKey: newTicketKey(), MaxHold: api.Duration(maxHold),
	}}
	if err := s.beginDetach(ctx, d); err != nil {
		return "", cmp.Or(g.endedError(), err)
	}
	overdue := time.AfterFunc(d.ends-s.now(), func() { g.Valid() }) // cancels its contexts
	defer overdue.Stop()
	r, err := s.do(within, &d.cmd, retryUnavailable)
	if err == nil && r.Status == api.StatusLevel {
		err = s.confirmRefusal(within, d)
	}
	if err := s.endDetach(ctx, d, &r, err); err != nil {
		return "", err
	}
	return formatTicket(d.cmd.HoldKey, g.spec.Name), nil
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
	case len(g.rest) > 0:
		why = "has several locks: acquire and detach each one separately"
	case g.spec.Mode != api.Exclusive:
		why = "is shared, or has permits: acquire a mutex or a write lock"
	case g.count > 1:
		why = "has re-entered its lock: release it, and detach the owner's first grant"
	case g.hasMinHold:
		why = "has a min hold: acquire it without one"
	default:
		return nil
	}
	return fmt.Errorf("%w: only a plain exclusive grant of one lock can be detached, and this one %s",
		backend.ErrInvalid, why)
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
		return fmt.Errorf("%w: only a plain exclusive grant of one lock can be detached: "+
			"release the owner's other grants of it, and acquire it without a hold key or a min hold", backend.ErrConflict)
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
// in the background. That counts as the grant's release, with Frees as given. mu must be held.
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

type resumerKey struct{}

type resumer struct{ who, why string }

// WithResumer returns a context whose Resume has a note, as lockapi.Mutex.WithNote adds one.
func WithResumer(ctx context.Context, who, why string) context.Context {
	return context.WithValue(ctx, resumerKey{}, resumer{who, why})
}

// Resume acquires the lock as the guest of its detached hold. See lockapi.Client.Resume.
func (c *Client) Resume(ctx context.Context, key, name string) (*Grant, error) {
	q := resumeRequest(key, name)
	note, _ := ctx.Value(resumerKey{}).(resumer)
	q.Who, q.Why, q.Invalid = note.who, note.why, c.checkDetaches()
	return c.Acquire(ctx, q, false)
}

func resumeRequest(key, name string) *Request {
	return &Request{Spec: backend.Exclusive(name), HoldKey: key, resumes: true}
}

// A releaseReason says why a grant is released, which decides the fate of a detached hold.
type releaseReason uint8

const (
	byProgram    releaseReason = iota + 1 // it has called Release
	afterSuccess                          // of the work under the grant
	afterFailure
)

func reasonOf(end api.RunEnd) releaseReason {
	//fault:failed-block-frees-hold true
	if end.Result == api.RunOK {
		return afterSuccess
	}
	return afterFailure
}

// Unfinished returns why a function that has returned nil does not count as a success, or nil. work
// is its context. A function that was told to stop might have done so early, and freeing its
// detached hold would drop the job.
func (g *Grant) Unfinished(work context.Context) error {
	//fault:stopped-block-frees-hold true
	if !g.resumed || work.Err() == nil || g.Cause() != nil {
		return nil
	}
	return fmt.Errorf("the function was told to stop, so the lock stays held for its ticket: %w", context.Cause(work))
}

// freesHold reports whether a release also ends the detached hold that the grant has resumed.
// Otherwise the hold stays for a redelivery. mu must be held.
func (g *Grant) freesHold(why releaseReason) bool {
	switch {
	case !g.resumed, !g.state.isLive(), g.release.isVoid:
		return false
	case why == afterSuccess:
		return g.contexts == nil || g.contexts.workLoss == nil
	}
	return why == byProgram
}

// A ticket is TicketPrefix, the lock's name in base64url without padding, a dot, and the key of a
// detached hold in hex. All clients share the format. It is a secret, so no error quotes it.
//
// The key comes last because its length is fixed. A ticket that is cut short would otherwise name
// another lock, and its worker would drop the job as one whose hold has ended.
const (
	// TicketPrefix begins every ticket.
	TicketPrefix = "lockd1."

	ticketKeySize = 16 // bytes
)

func newTicketKey() string {
	var key [ticketKeySize]byte
	_, _ = rand.Read(key[:]) // never fails
	return hex.EncodeToString(key[:])
}

func formatTicket(key, name string) string {
	return TicketPrefix + base64.RawURLEncoding.EncodeToString([]byte(name)) + "." + key
}

// ParseTicket returns a ticket's hold key and lock name, or ErrInvalid. It ignores the white space
// and byte order mark that files and shells add.
func ParseTicket(ticket string) (key, name string, err error) {
	ticket = strings.TrimFunc(ticket, func(r rune) bool { return unicode.IsSpace(r) || r == '\uFEFF' })
	rest, hasPrefix := strings.CutPrefix(ticket, TicketPrefix)
	encoded, key, _ := strings.Cut(rest, ".")
	decoded, _ := base64.RawURLEncoding.DecodeString(encoded) // comparing the ticket finds any error
	var why string
	switch name = string(decoded); {
	case ticket == "":
		why = "it is empty"
	case !hasPrefix:
		why = "it does not begin like a ticket of this version"
	case len(key) != hex.EncodedLen(ticketKeySize) || strings.Trim(key, "0123456789abcdef") != "":
		why = "it is cut short, or its key is damaged"
	case !api.ValidName(name) || formatTicket(key, name) != ticket:
		why = "its lock name is damaged"
	default:
		return key, name, nil
	}
	return "", "", fmt.Errorf("%w: malformed ticket: %s; pass on what the detach returned, unchanged",
		backend.ErrInvalid, why)
}
