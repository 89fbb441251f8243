package session

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
)

const (
	// reopenPauseMax is the longest delay before replacing a session that ended soon after it
	// opened.
	reopenPauseMax = 500 * time.Millisecond
)

// A Session is the client's side of one session, from OpOpen to its end.
type Session struct {
	client  *Client
	backend backend.Backend
	now     func() time.Duration
	born    time.Duration
	secret  api.Secret
	// byConnect says that Client.Connect has created it.
	byConnect bool
	// ttl and life are immutable.
	ttl      time.Duration
	life     time.Duration   // how long the session lasts without a renewal
	ctx      context.Context // ends with the session
	cancel   context.CancelCauseFunc
	opened   chan struct{} // closed once commands may be sent
	timer    *time.Timer   // calls maintain
	tasks    sync.WaitGroup
	reminder *time.Timer // calls remind
	// hasRetained says that a grant has been retained at some time.
	hasRetained atomic.Bool

	// mu guards the fields below, and the session's grants, pending acquires and seqWaiters. It is
	// never held across a call to a context, a logger, or a backend that can block; release
	// it with unlock. Lock order: Client.mu, then mu.
	mu      sync.Mutex
	id      api.SessionID // 0 until opened
	over    error         // why the session ended
	closing bool          // set by Client.Close
	lease   lease.Lease
	ended   []ending // unlock cancels their contexts
	// hasContexts says that one of its grants has had a context or a Done channel.
	hasContexts bool

	window   window
	urgent   wait.Turns[seqWaiter] // releases and withdrawals
	ordinary wait.Turns[seqWaiter] // all other commands
	advance  int                   // urgent commands that may go before the next waiting ordinary one

	acquires map[api.Seq]*pendingAcquire // in flight, queued, or being withdrawn
	grants   map[api.GrantID]*Grant      // the live ones: see grantState
	storing  map[string]chan struct{}    // names with a Store in flight; closed when it finishes
	held     int                         // grants that the application holds
	warned   bool                        // OnWarning was called with WarnEndangered
	maxHolds grantHeap                   // held grants with a MaxHold

	retained      map[api.GrantID]*retention
	revived       int // how many of those are valid again
	remindAfter   time.Duration
	interrupted   []*Grant      // those that a renewal can revive
	interruptedAt time.Duration // when the last of them were interrupted

	releases  []orphanRelease // grants to release in the background
	releasers int             // goroutines that release them
	expired   int             // releases of expired grants without a response yet

	pendingReleases []*Grant         // see pendingRelease
	detaches        []*pendingDetach // those without an outcome

	seen      api.EventID               // every event up to this one has arrived
	ahead     map[api.EventID]struct{}  // later events that have arrived
	lostEarly map[api.GrantID]earlyLoss // losses that overtook their grant
	renewals  renewals
	credited  chan struct{} // closed at the next credit; nil until a caller waits
	// deniedSince is when the policy first denied the session after its last credit, or 0.
	deniedSince time.Duration
}

func newSession(c *Client) *Session {
	ctx, cancel := context.WithCancelCause(context.Background())
	s := &Session{
		client: c, backend: c.backend, now: c.now, ttl: c.config.TTL,
		born: c.now(), ctx: ctx, cancel: cancel,
		opened:    make(chan struct{}),
		life:      c.lifetime(c.config.TTL),
		lease:     lease.New(c.lifetime(c.config.TTL), lease.Margin(c.config.TTL)),
		window:    newWindow(),
		acquires:  make(map[api.Seq]*pendingAcquire),
		grants:    make(map[api.GrantID]*Grant),
		retained:  make(map[api.GrantID]*retention),
		storing:   make(map[string]chan struct{}),
		ahead:     make(map[api.EventID]struct{}),
		lostEarly: make(map[api.GrantID]earlyLoss),
	}
	s.timer = time.AfterFunc(math.MaxInt64, s.maintain)
	s.reminder = time.AfterFunc(math.MaxInt64, s.remind)
	_, _ = rand.Read(s.secret[:]) // never fails
	return s
}

// lifetime returns how long a new session lasts without a renewal: the maximum, if sessions end
// with their process anyway.
func (c *Client) lifetime(ttl time.Duration) time.Duration {
	if c.capabilities.Expiry {
		return ttl
	}
	return time.Duration(api.TTLMax)
}

// launch opens s in the background, after rest. Close waits for the session's end and for all its
// goroutines. mu must be held.
func (c *Client) launch(s *Session, rest time.Duration) {
	c.tasks.Add(1)
	s.tasks.Go(func() { s.run(rest) })
	context.AfterFunc(s.ctx, func() {
		defer c.tasks.Done()
		s.tasks.Wait()
	})
}

// run opens the session, attaches to its events and begins to renew it.
func (s *Session) run(rest time.Duration) {
	if !wait.For(s.ctx, nil, rest) {
		return
	}
	if err := s.begin(); err != nil {
		s.end(err)
		return
	}
	s.client.hasOpened.Store(true)
	close(s.opened)
	s.client.config.Logger.Info("session opened", "session", s.currentID(), "ttl", s.ttl)
	s.beginRenewals()
}

// begin opens the session and attaches to its events.
func (s *Session) begin() error {
	if err := s.open(); err != nil {
		return err
	}
	if !s.byConnect {
		return s.follow()
	}
	// As after a lost connection, the state machine keeps the events until the attach.
	s.mu.Lock()
	s.spawn(func() {
		if err := s.follow(); err != nil {
			s.end(err)
		}
	})
	s.unlock()
	return nil
}

// follow attaches to the session's events and handles them in the background.
func (s *Session) follow() error {
	events, err := s.attach()
	if err != nil {
		return err
	}
	if events.mailbox != nil {
		events.mailbox.Listen(&listener{session: s})
		return nil
	}
	s.mu.Lock()
	s.spawn(func() { s.listen(events.channel) })
	s.unlock()
	return nil
}

// open sends OpOpen until there is a response.
func (s *Session) open() error {
	c := api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: s.secret,
		TTL: api.Duration(s.life), Label: s.client.config.Label,
	}
	if !s.client.capabilities.Expiry {
		c.Wait = api.Duration(s.ttl)
	}
	sent := s.now()
	r, err := s.doHedged(s.ctx, &c)
	if err != nil {
		return err
	}
	if err := backend.ErrorOf(r); err != nil {
		return err
	}
	s.mu.Lock()
	s.id = r.Session
	s.credit(sent, s.now(), &r)
	s.unlock()
	return nil
}

// currentID returns the session's ID, or 0 before it is open.
func (s *Session) currentID() api.SessionID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.id
}

// cause returns why the session ended, or nil while it is open.
func (s *Session) cause() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.over
}

// An ending is an ended grant whose context must still be canceled.
type ending struct {
	grant  *Grant
	cause  error
	period *period // can be nil
}

// unlock releases mu and then cancels the contexts of ended grants, which can run application code.
func (s *Session) unlock() {
	ended := s.ended
	s.ended = nil
	s.mu.Unlock()
	for _, e := range ended { // cancel every context before logging
		e.period.cancel()
	}
	for len(ended) > 0 { // one line for all the grants of an outage
		first, n := ended[0], 1
		for n < len(ended) && errors.Is(ended[n].cause, first.cause) {
			n++
		}
		if g := first.grant; errors.Is(first.cause, backend.ErrLost) {
			s.client.config.Logger.Warn("grant lost",
				"name", g.spec.Name, "token", g.token, "cause", first.cause, "others", n-1)
		}
		ended = ended[n:]
	}
}

// unlockShared is unlock for a goroutine that serves other sessions too, or that Client.Close does
// not wait for. It leaves the grants' contexts to a new task.
func (s *Session) unlockShared() {
	if len(s.ended) > 0 {
		s.tasks.Go(s.unlock)
		return
	}
	s.unlock()
}

// spawn runs f in a goroutine unless the session has ended. mu must be held.
func (s *Session) spawn(f func()) {
	if s.over == nil {
		s.tasks.Go(f)
	}
}

// beginTask counts the calling goroutine among the session's tasks, unless the session has ended.
func (s *Session) beginTask() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.over == nil {
		s.tasks.Add(1)
	}
	return s.over == nil
}

// end ends the session and all its grants. Only the first call has an effect.
func (s *Session) end(cause error) {
	s.mu.Lock()
	if s.over != nil {
		s.unlock()
		return
	}
	s.over = cause
	s.withdrawStarted()
	s.timer.Stop()
	s.reminder.Stop()
	awaited := s.closing && errors.Is(cause, backend.ErrSessionGone)
	loss := fmt.Errorf("%w: %w", backend.ErrLost, cause)
	s.warnLost(loss)
	for _, g := range s.grants {
		s.endGrant(g, loss)
	}
	for _, r := range s.retained {
		s.endRetention(r.grant)
	}
	s.unlock()
	s.cancel(cause)
	if !awaited && !errors.Is(cause, backend.ErrClosed) {
		s.client.config.Logger.Warn("session ended", "session", s.currentID(), "cause", cause)
	}
}

// close closes the session. Its grants end first, because other clients can get the locks as soon
// as the command is sent. It waits for the response for at most a TTL, after which the session
// expires anyway. report, if not nil, ends a run; reported says whether that certainly took effect.
func (s *Session) close(ctx context.Context, report *api.JobReport) (reported bool, err error) {
	defer s.end(backend.ErrClosed)
	ctx, cancel := context.WithTimeout(ctx, s.ttl)
	defer cancel()
	s.mu.Lock()
	s.expire(s.now()) // a grant that ends with ErrClosed was valid until then
	s.closing = true
	s.warnLost(backend.ErrClosed)
	//fault:close-strands-detach skip
	s.withdrawDetaches()
	for _, g := range s.grants {
		s.endGrant(g, backend.ErrClosed)
	}
	s.unlock()
	select {
	case <-s.opened:
	default:
		return false, nil // never used; it will expire
	}
	s.withdrawUnanswered(ctx)
	s.awaitOverdue(ctx)
	c := api.Command{Op: api.OpClose, Job: report}
	sent, err := s.issue(ctx, &c, nil, Urgent)
	if err == nil {
		within, done := backend.Join(ctx, s.ctx)
		var r api.Result
		if r, err = s.do(within, &c, retryAlways); err == nil {
			s.finishCommand(&c, sent, &r)
			reported = r.Status == api.StatusOK
		}
		done()
	}
	if err != nil && s.cause() == nil {
		return false, fmt.Errorf("%w: %w", backend.ErrUnknown, context.Cause(ctx))
	}
	return reported, nil
}

// needsRenewal reports whether a new grant would lose much of its MaxHold to an old sample.
func (s *Session) needsRenewal(g *Grant, now time.Duration) bool {
	return g.until != 0 && s.lease.IsStale(g.until, now)
}

func (s *Session) validUntil(g *Grant) time.Duration {
	until := s.lease.Deadline()
	if g.until != 0 {
		until = min(until, s.holdDeadline(g))
	}
	if d := s.detachOf(g); d != nil {
		until = min(until, d.ends)
	}
	return until
}

// deadlinePassed reports whether the grant's MaxHold has expired beyond what a renewal could
// change, as shown by a command that was sent after asked.
func (s *Session) deadlinePassed(g *Grant, now, asked time.Duration) bool {
	if g.until == 0 || s.lease.LastSent() < asked {
		return false
	}
	return now < s.lease.Deadline() && now >= s.holdDeadline(g)
}
