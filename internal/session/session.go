package session

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	// reopenPauseMax is the longest pause before opening a session if the last one ended soon
	// after it was opened.
	reopenPauseMax = 500 * time.Millisecond
)

// A session is the client's side of one session of the machine, from Open to its end. Its
// files: issue.go numbers commands, send.go sends them until they are answered, acquire.go,
// abandon.go and release.go have the commands, event.go handles events, renew.go renews the
// session, lapse.go ends grants that the client no longer believes in.
type Session struct {
	client  *Client
	backend backend.Backend
	now     func() time.Duration
	born    time.Duration
	secret  fsm.Secret
	// ttl, life and incarnation are set before opened is closed, and not changed after.
	ttl         time.Duration
	life        time.Duration // how long the session lasts without a renewal
	incarnation fsm.Incarnation
	ctx         context.Context // ends with the session
	cancel      context.CancelCauseFunc
	opened      chan struct{} // closed once commands may be sent
	wake        chan struct{} // capacity 1: wakes renewUntilEnd
	tasks       sync.WaitGroup

	// mu guards the fields below, and those of its grants, acquirings and turns. It is never
	// held while a Backend, a context or a logger is called, and is released by unlock. If
	// both are needed, Client.mu is locked first.
	mu       sync.Mutex
	id       fsm.SessionID // 0 until opened
	over     error         // why the session has ended
	closing  bool          // by Client.Close
	delegate bool          // it has acquired on behalf of others, so not every grant in an event is its own
	belief   belief
	ended    []ending // unlock cancels their contexts

	window   window
	urgent   wait.Turns[seqWaiter] // releases and withdrawals
	ordinary wait.Turns[seqWaiter] // all other commands
	advance  int                   // how many urgent commands may get numbers before the next ordinary one, if one waits

	acquires map[fsm.Seq]*acquiring   // unanswered, parked, or being abandoned
	grants   map[fsm.GrantID]*Grant   // that have not ended
	storing  map[string]chan struct{} // names of which a value is under way; closed when it is over
	held     int                      // number of those that the application has
	warned   bool                     // OnWarning was called with WarnEndangered
	maxHolds grantHeap                // those that the application has and that have a MaxHold
	guards   guardHeap                // those that the application has and that are of guarded names

	drops    []drop // grants to be released in the background
	droppers int    // goroutines that release them
	lapsed   int    // drops of lapsed grants that are not answered yet

	seen      fsm.EventID               // all events up to this one have come
	ahead     map[fsm.EventID]struct{}  // later events that have come
	lostEarly map[fsm.GrantID]earlyLoss // losses that have overtaken their grant
	foundAt   fsm.Index                 // the state that was read when the session was resumed; else 0
	renewals  renewals
	credited  chan struct{} // closed at the next credit; nil if nobody waits for it
	// creditedSent is the latest time at which a credited command was first sent.
	creditedSent time.Duration
	// refusedSince is when the policy first refused the session after its last credit; 0 if it has not.
	refusedSince time.Duration
}

func newSession(c *Client) *Session {
	ctx, cancel := context.WithCancelCause(context.Background())
	s := &Session{
		client: c, backend: c.backend, now: c.now, ttl: c.config.TTL, incarnation: 1,
		born: c.now(), ctx: ctx, cancel: cancel,
		opened: make(chan struct{}), wake: make(chan struct{}, 1),
		life:      c.lifeOf(c.config.TTL),
		belief:    belief{margin: marginOf(c.config.TTL)},
		window:    newWindow(1),
		acquires:  make(map[fsm.Seq]*acquiring),
		grants:    make(map[fsm.GrantID]*Grant),
		storing:   make(map[string]chan struct{}),
		ahead:     make(map[fsm.EventID]struct{}),
		lostEarly: make(map[fsm.GrantID]earlyLoss),
	}
	fillRandom(s.secret[:])
	return s
}

// lifeOf is how long a new session lasts without a renewal: as long as possible, if it ends with its
// process anyway.
func (c *Client) lifeOf(ttl time.Duration) time.Duration {
	if c.capabilities.Expiry {
		return ttl
	}
	return time.Duration(fsm.TTLMax)
}

func fillRandom(b []byte) { _, _ = rand.Read(b) } // rand.Read never returns an error

// run opens the session, attaches to its events and renews it. It returns when the session and
// all its goroutines have ended.
func (s *Session) run(rest time.Duration) {
	defer s.tasks.Wait()
	if !wait.For(s.ctx, nil, rest) {
		return
	}
	if err := s.begin(); err != nil {
		s.end(err)
		return
	}
	close(s.opened)
	s.client.config.Logger.Info("session opened", "session", s.number(), "ttl", s.ttl)
	s.renewUntilEnd()
}

// begin opens the session, saves it in the session file, and attaches to its events.
func (s *Session) begin() error {
	if err := s.client.checkSessionFile(); err != nil {
		return err
	}
	if err := s.open(); err != nil {
		return err
	}
	if err := s.client.writeSessionFile(s); err != nil {
		s.closeUnused()
		return err
	}
	return s.follow()
}

// follow attaches to the session's events, and handles them in the background.
func (s *Session) follow() error {
	events, err := s.attach()
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.spawn(func() { s.listen(events) })
	s.unlock()
	return nil
}

// closeUnused closes a session that cannot be used. If that fails, it expires.
func (s *Session) closeUnused() {
	ctx, cancel := context.WithTimeout(s.ctx, s.ttl)
	defer cancel()
	s.mu.Lock()
	c := fsm.Command{Op: fsm.OpClose}
	s.stamp(&c, s.window.take(""))
	s.unlock()
	_, _ = s.do(ctx, &c, retryUnavailable)
}

// open sends OpOpen until it is answered.
func (s *Session) open() error {
	c := fsm.Command{
		Op: fsm.OpOpen, Nonce: backend.NewNonce(), Secret: s.secret,
		TTL: fsm.Duration(s.life), Label: s.client.config.Label,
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
	s.credit(sent, s.now(), r)
	s.unlock()
	return nil
}

// number is the session's id; 0 before it has one.
func (s *Session) number() fsm.SessionID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.id
}

// cause is why the session has ended; nil while it is open.
func (s *Session) cause() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.over
}

// An ending is a grant that has ended, with the context that must be cancelled.
type ending struct {
	grant  *Grant
	cancel context.CancelCauseFunc // nil if there is no context
}

// unlock releases mu, and then cancels the contexts of grants that have ended. That may run
// code of the application.
func (s *Session) unlock() {
	ended, stop := s.ended, s.renewals.stop
	s.ended = nil
	if s.lapsed == 0 {
		stop = nil
	} else {
		s.renewals.stop = nil
	}
	s.mu.Unlock()
	if stop != nil { // the release of lapsed grants comes first, and renews the session
		stop()
	}
	for _, e := range ended { // all contexts before any log
		if e.cancel != nil {
			e.cancel(e.grant.cause)
		}
	}
	for _, e := range ended {
		if g := e.grant; errors.Is(g.cause, backend.ErrLost) {
			s.client.config.Logger.Warn("grant lost", "name", g.want.Name, "token", g.token, "cause", g.cause)
		}
	}
}

// spawn runs f in a goroutine, unless the session has ended. mu is held.
func (s *Session) spawn(f func()) {
	if s.over == nil {
		s.tasks.Go(f)
	}
}

// end ends the session, which loses its grants. Only the first call has an effect.
func (s *Session) end(cause error) {
	s.mu.Lock()
	if s.over != nil {
		s.unlock()
		return
	}
	s.over = cause
	awaited := s.closing && errors.Is(cause, backend.ErrSessionGone)
	s.warnLost(fmt.Errorf("%w: %w", backend.ErrLost, cause))
	for _, g := range s.grants {
		s.finish(g, fmt.Errorf("%w: %w", backend.ErrLost, cause))
	}
	s.unlock()
	s.cancel(cause)
	if !awaited && !errors.Is(cause, backend.ErrClosed) {
		s.client.config.Logger.Warn("session ended", "session", s.number(), "cause", cause)
	}
}

// close closes the session. Its grants end first, because others may get the locks as soon
// as the command is sent. It waits for an answer for no longer than the session's TTL: a session that
// nobody renews ends by itself.
func (s *Session) close(ctx context.Context) error {
	defer s.end(backend.ErrClosed)
	ctx, cancel := context.WithTimeout(ctx, s.ttl)
	defer cancel()
	s.mu.Lock()
	s.closing = true
	s.warnLost(backend.ErrClosed)
	for _, g := range s.grants {
		s.finish(g, backend.ErrClosed)
	}
	s.unlock()
	select {
	case <-s.opened:
	default:
		return nil // it was never used, and expires
	}
	s.withdrawUnanswered(ctx)
	c := fsm.Command{Op: fsm.OpClose}
	sent, err := s.issue(ctx, &c, nil, Urgent)
	if err == nil {
		within, done := backend.Join(ctx, s.ctx)
		var r fsm.Result
		if r, err = s.do(within, &c, retryAlways); err == nil {
			s.finishCommand(&c, sent, r)
		}
		done()
	}
	switch over := s.cause(); {
	case over == nil && err != nil:
		return fmt.Errorf("%w: %w", backend.ErrUnknown, context.Cause(ctx))
	case over == nil, errors.Is(over, backend.ErrSessionGone): // by the answer, or by an event that came before
		return s.client.removeSessionFile(s)
	default:
		return nil
	}
}
