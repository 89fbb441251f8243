package session

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Grant is one successful acquire. It ends with Release, or is lost: its MaxHold passes,
// the session ends, an operator releases it, or the client has had no answer for so long
// that the session may have ended. A grant that has ended never becomes valid again. Any
// number of goroutines may use it.
type Grant struct {
	// Public is the value that embeds this one: see Config.NewGrant.
	Public any

	token   fsm.Token // of the first lock
	session *Session
	id      fsm.GrantID
	want    fsm.LockSpec   // of the first name
	rest    []fsm.HeldView // further names
	owner   string
	within  []fsm.GrantRef // the grants within which it was acquired
	count   uint32

	// Guarded by session.mu.
	confirmed bool          // the application has it
	unused    bool          // the application never had it
	until     fsm.Instant   // the end of its MaxHold; 0 is none
	since     fsm.Instant   // of a guarded name, see fsm.Result; else 0
	ends      time.Duration // of a guarded name: when it ends, by the client's clock
	over      chan struct{} // of a guarded name: closed when it has ended
	place     int           // in session.maxHolds or session.guards; -1 if not there
	cause     error         // why it has ended; context.Canceled after Release
	ctx       context.Context
	cancel    context.CancelCauseFunc // nil until Context is called
	release   releaseState
	upgrades  upgradeState
}

func newGrant(s *Session, c *fsm.Command, r fsm.Result) *Grant {
	wants := c.Specs
	if c.Need > 0 {
		wants = slices.DeleteFunc(slices.Clone(wants), func(w fsm.LockSpec) bool {
			place := slices.IndexFunc(c.Specs, func(o fsm.LockSpec) bool { return o.Name == w.Name })
			return r.Value&(1<<place) == 0
		})
	}
	g := s.allocGrant(r.Grant, wants[0], r.Token, r.Since, r.Until)
	g.owner, g.count = c.Owner, r.Count
	if len(wants) > 1 {
		tokens := r.Rest.All()
		g.rest = make([]fsm.HeldView, len(wants)-1)
		for i := range g.rest {
			g.rest[i].LockSpec = wants[i+1]
			if i < len(tokens) {
				g.rest[i].Token = tokens[i]
			}
		}
	}
	return g
}

func (s *Session) allocGrant(id fsm.GrantID, first fsm.LockSpec, token fsm.Token, since, until fsm.Instant) *Grant {
	g := s.client.config.NewGrant(first.Name, token)
	g.session, g.id, g.want, g.token = s, id, first, token
	g.since, g.until, g.place = since, until, -1
	g.ends, _ = s.belief.untilOf(since, until)
	return g
}

// Held lists the names that the grant holds, each with its fencing token: in the order of the
// acquire, or sorted by name if the grant was resumed. It does not change when the grant
// ends.
func (g *Grant) Held() []fsm.HeldView {
	return append([]fsm.HeldView{{LockSpec: g.want, Token: g.token}}, g.rest...)
}

// TokenOf is the fencing token of one of the grant's names; 0, which is no token, if the
// grant does not have the name.
func (g *Grant) TokenOf(name string) fsm.Token {
	if name == g.want.Name {
		return g.token
	}
	for i := range g.rest {
		if g.rest[i].Name == name {
			return g.rest[i].Token
		}
	}
	return 0
}

// Owner is the owner given by WithOwner; "" if there was none.
func (g *Grant) Owner() string { return backend.GivenOwner(g.owner) }

// Context ends when the grant does. Its cause is ErrLost, unless the grant was released
// (context.Canceled) or its client closed (ErrClosed). Do the work that the lock protects
// under it. It is not derived from your context: combine the two. An acquire under it is
// within the grant, and so gets ErrDeadlock if it would wait for ever because of that.
func (g *Grant) Context() context.Context {
	s := g.session
	s.mu.Lock()
	defer s.unlock()
	if g.ctx == nil {
		ctx, cancel := context.WithCancelCause(Within(context.Background(), g.Chain()))
		if g.cause != nil {
			cancel(g.cause)
		}
		g.ctx, g.cancel = ctx, cancel
	}
	return g.ctx
}

// Valid checks the clock and tells whether the lock is certainly still held. Once it is
// false, it stays false.
func (g *Grant) Valid() bool {
	s := g.session
	s.mu.Lock()
	defer s.unlock()
	s.lapse(s.now())
	return g.cause == nil
}

// ValidUntil is when the grant ends if the session is not renewed before, or when its
// MaxHold ends, if that is earlier. The client renews while the service answers. It is the
// zero time once the grant has ended.
func (g *Grant) ValidUntil() time.Time {
	s := g.session
	s.mu.Lock()
	defer s.unlock()
	s.lapse(s.now())
	if g.cause != nil {
		return time.Time{}
	}
	return s.wallTime(s.validUntil(g))
}

// wallTime is a time of the client's clock as a time.Time. It reads that clock last: if this process stands still in between, the result is early.
func (s *Session) wallTime(at time.Duration) time.Time {
	wall := time.Now()
	return wall.Add(at - s.now())
}

// Count is the number of grants of the first name's hold, including this one, at the time of
// the acquire: 1, or more if the owner held it already (WithOwner).
func (g *Grant) Count() int { return int(g.count) }

// gone is the error of using a grant that has ended, or nil.
func (g *Grant) gone() error {
	s := g.session
	s.mu.Lock()
	defer s.unlock()
	s.lapse(s.now())
	if errors.Is(g.cause, context.Canceled) {
		return backend.ErrNotHeld
	}
	return g.cause
}
