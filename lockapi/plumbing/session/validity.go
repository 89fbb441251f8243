package session

import "time"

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
	if g.cause != nil {
		s.tellToStop(g)
	}
	s.unlock()
	if hasFired {
		signal.cancel()
	}
	return signal.done
}
