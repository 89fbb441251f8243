package session

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/plumbing/ticket"
)

// A Grant is the state of one successful acquire. See lockapi.Grant.
type Grant struct {
	// Public is the application's value: see Config.NewGrant. The engine only carries it, so that a
	// Warning has the same pointers as the acquires returned. Its type is declared in lockapi,
	// which imports this package.
	Public any

	token   api.Token // of the first lock
	session *Session
	id      api.GrantID
	spec    api.LockSpec   // the first lock
	rest    []api.HeldView // the other locks
	owner   string
	within  chain          // the grants in which it is nested
	run     *jobRun        // nil unless it is for a job
	term    *term          // nil unless it is a leadership
	ticket  *ticket.Ticket // nil unless it is resumed
	count   uint32         // next to the boolean, which keeps the allocation in its size class

	hasMinHold bool

	functions atomic.Int32 // that run under it: see Begin
	finishing atomic.Int32 // how many of them have returned, and are in Finish

	// Guarded by Session.mu.
	state     grantState
	knownLost bool           // the program's latest news is that it is not valid
	wanted    chan struct{}  // nil until Wanted is called
	until     api.Instant    // end of its MaxHold, or 0
	ends      time.Duration  // until on the local clock; it never decreases
	heapIndex int            // index in Session.maxHolds, or -1
	cause     error          // why it is not live; context.Canceled after Release
	contexts  *grantContexts // nil until they are needed
	watch     *lossWatch     // nil without a hook
	release   releaseRecord
	upgrades  upgradeState
}

func newGrant(s *Session, c *api.Command, r *api.Result) *Grant {
	specs := c.Specs
	if c.Need > 0 {
		specs = slices.DeleteFunc(slices.Clone(specs), func(w api.LockSpec) bool {
			place := slices.IndexFunc(c.Specs, func(o api.LockSpec) bool { return o.Name == w.Name })
			return !r.Includes(place)
		})
	}
	g := s.allocGrant(r.Grant, specs[0], r.Token, r.Until)
	g.owner, g.count = c.Owner, r.Count
	g.hasMinHold = c.MinHold != 0
	if c.Resume {
		g.ticket = &ticket.Ticket{Specs: specs, Key: c.HoldKey, Stage: c.Stage}
	}
	if len(specs) > 1 {
		tokens := r.Rest.All()
		g.rest = make([]api.HeldView, len(specs)-1)
		for i := range g.rest {
			g.rest[i].LockSpec = specs[i+1]
			if i < len(tokens) {
				g.rest[i].Token = tokens[i]
			}
		}
	}
	return g
}

func (s *Session) allocGrant(id api.GrantID, first api.LockSpec, token api.Token, until api.Instant) *Grant {
	g := s.client.config.NewGrant(first.Name, token)
	g.session = s
	g.id = id
	g.spec = first
	g.token = token
	g.until = until
	g.heapIndex = -1
	return g
}

// Valid checks the clock and reports whether the lock is certainly still held.
func (g *Grant) Valid() bool {
	s := g.session
	s.mu.Lock()
	defer s.unlock()
	s.expire(s.now())
	return g.state.isLive()
}

// wallTime converts a time on the lease clock to wall-clock time. It reads the lease clock last, so
// that a pause between the two reads makes the result early rather than late.
func (s *Session) wallTime(at time.Duration) time.Time {
	wall := time.Now()
	return wall.Add(at - s.now())
}

// endedError returns the error for using a grant that has ended, or nil if it is valid.
func (g *Grant) endedError() error {
	s := g.session
	s.mu.Lock()
	defer s.unlock()
	now := s.now()
	s.expire(now)
	g.noteCheck(now)
	return useError(g.cause)
}

// specs returns the grant's locks.
func (g *Grant) specs() []api.LockSpec {
	all := []api.LockSpec{g.spec}
	for i := range g.rest {
		all = append(all, g.rest[i].LockSpec)
	}
	return all
}

// Held returns the grant's locks with their tokens.
func (g *Grant) Held() []api.HeldView {
	return append([]api.HeldView{{LockSpec: g.spec, Token: g.token}}, g.rest...)
}

// TokenOf returns the token for one of the grant's locks, or 0 for any other name.
func (g *Grant) TokenOf(name string) api.Token {
	if name == g.spec.Name {
		return g.token
	}
	for _, other := range g.rest {
		if other.Name == name {
			return other.Token
		}
	}
	return 0
}

// Owner returns the explicit owner, if any.
func (g *Grant) Owner() string {
	if strings.HasPrefix(g.owner, admin.OwnerPrefix) {
		return ""
	}
	return g.owner
}

// Count returns how many grants the owner had for the first lock when this one was acquired.
func (g *Grant) Count() int { return int(g.count) }

// TTL returns the TTL of the grant's session.
func (g *Grant) TTL() time.Duration { return g.session.ttl }

// check reads the clock, and returns the grant's deadline, or why its work must stop now. If the
// grant is not valid, its contexts are canceled by the time that check returns.
func (g *Grant) check() (until time.Duration, err error) {
	s := g.session
	var enclosing chain
	var ended *period
	s.mu.Lock()
	now := s.now()
	s.expire(now)
	g.noteCheck(now)
	cause := g.cause
	if cause == nil {
		until = s.validUntil(g)
	}
	if c := g.contexts; c != nil {
		enclosing, ended = c.enclosing, c.current
	}
	s.unlock()
	if cause != nil {
		ended.cancel()
		return 0, useError(cause)
	}
	return until, enclosing.loss()
}

// Cause is Check without the enclosing grants.
func (g *Grant) Cause() error {
	s := g.session
	s.mu.Lock()
	current := g.contextsLocked().current
	cause := g.cause
	s.unlock()
	if cause != nil {
		current.cancel()
	}
	return useError(cause)
}

// Check returns nil if the grant is valid now. Under a function, it also reports the loss of an
// enclosing grant.
func (g *Grant) Check() error {
	_, err := g.check()
	return err
}

// Err is Check, except that it never changes once the channel from Done is closed.
func (g *Grant) Err() error {
	err := g.Check()
	s := g.session
	s.mu.Lock()
	var fired *period
	//fault:err-forgets-done false
	if c := g.contexts; c != nil && c.signal != nil && c.signal.cause != nil {
		fired, err = c.signal, useError(c.signal.cause)
	}
	s.unlock()
	fired.cancel()
	return err
}

// ValidUntil returns when the grant ends without a further renewal, or zero if Check fails.
func (g *Grant) ValidUntil() time.Time {
	until, err := g.check()
	if err != nil {
		return time.Time{}
	}
	return g.session.wallTime(until)
}

// Done returns a channel that is closed once the grant is not valid. It is the same for every call.
func (g *Grant) Done() <-chan struct{} {
	s := g.session
	s.mu.Lock()
	c := g.contextsLocked()
	if c.signal == nil {
		c.signal = c.current
	}
	signal, hasFired := c.signal, c.signal.cause != nil
	if !g.state.isLive() {
		s.tellToStop(g)
	}
	s.unlock()
	if hasFired {
		signal.cancel()
	}
	return signal.done
}
