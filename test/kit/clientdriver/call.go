package clientdriver

import (
	"context"
	"encoding/json"
	"errors"
	"time"
)

// A Call is a request that has been sent.
type Call struct {
	ID ID

	process  *Process
	request  Request
	signals  *signals // only for an acquire
	done     chan struct{}
	response Response // set before done is closed
}

// signals are the channels of a grant's notifications.
type signals struct {
	lost, wanted, stop chan struct{} // closed with Process.mu held
}

// notify closes a channel, unless an earlier notification has.
func notify(signal chan struct{}) {
	select {
	case <-signal:
	default:
		close(signal)
	}
}

// Send assigns r the next ID and sends it. It never blocks, even if the program is paused.
func (p *Process) Send(r Request) *Call {
	c := &Call{process: p, done: make(chan struct{})}
	p.mu.Lock()
	p.lastID++
	r.ID = p.lastID
	c.ID, c.request = r.ID, r
	p.calls[r.ID] = c
	if r.Op == "acquire" {
		c.signals = &signals{lost: make(chan struct{}), wanted: make(chan struct{}), stop: make(chan struct{})}
		p.signals[r.ID] = c.signals
	}
	p.mu.Unlock()

	line, _ := json.Marshal(r) // its types cannot fail
	p.trace(">", line)
	p.mu.Lock()
	p.unsent = append(append(p.unsent, line...), '\n')
	p.mu.Unlock()
	p.wakeWriter()
	return c
}

// Done is closed when the response has arrived.
func (c *Call) Done() <-chan struct{} { return c.done }

// Wait returns the response. The error is an *Error, an ErrEnded, or the context's cause. In the
// last case the request continues, and Wait can be called again.
func (c *Call) Wait(ctx context.Context) (Response, error) {
	var err error
	select {
	case <-c.done:
	case <-c.process.done:
		err = c.process.err
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	select {
	case <-c.done:
	default:
		return Response{}, err
	}
	if c.response.Error != "" {
		return Response{}, &Error{Code: c.response.Error, Message: c.response.Message}
	}
	return c.response, nil
}

// Grant is Wait for an acquire. It returns nil and no error if another client holds the lock.
func (c *Call) Grant(ctx context.Context) (*Grant, error) {
	r, err := c.Wait(ctx)
	if !r.OK {
		return nil, err
	}
	return &Grant{
		ID: c.ID, Tokens: r.Tokens, Lost: c.signals.lost, Wanted: c.signals.wanted, Stop: c.signals.stop,
		process: c.process,
	}, nil
}

// Cancel cancels an acquire. Unless that has finished, it then fails with the code "canceled".
func (c *Call) Cancel(ctx context.Context) error {
	_, err := c.process.ask(ctx, Request{Op: "cancel", Grant: c.ID})
	return err
}

func (p *Process) ask(ctx context.Context, r Request) (bool, error) {
	response, err := p.Send(r).Wait(ctx)
	return response.OK, err
}

// Describe returns the service of an adapter, or nil if the program is only a client's driver.
func (p *Process) Describe(ctx context.Context) (*Service, error) {
	r, err := p.Send(Request{Op: "describe"}).Wait(ctx)
	if Code(err) != "" {
		return nil, nil
	}
	return r.Service, err
}

// Connect creates the client, and returns the optional features that the program declares. It must
// precede all locking. The client might not contact an endpoint until the next one.
func (p *Process) Connect(ctx context.Context, endpoints []string, ttl time.Duration) ([]string, error) {
	r, err := p.Send(Request{Op: "connect", Endpoints: endpoints, TTLMillis: ttl.Milliseconds()}).Wait(ctx)
	return r.Features, err
}

// Acquire sends r as an acquire. It returns nil and no error if another client holds the lock. If
// ctx ends first, the acquire continues: to cancel one, use Send and Call.Cancel.
func (p *Process) Acquire(ctx context.Context, r Request) (*Grant, error) {
	r.Op = "acquire"
	return p.Send(r).Grant(ctx)
}

// Inspect reports whether any client holds the lock.
func (p *Process) Inspect(ctx context.Context, name string) (bool, error) {
	return p.ask(ctx, Request{Op: "inspect", Name: name})
}

// Leader returns the candidate that leads an election, if there is one.
func (p *Process) Leader(ctx context.Context, name string) (candidate string, ok bool, err error) {
	r, err := p.Send(Request{Op: "leader", Name: name}).Wait(ctx)
	return r.Candidate, r.OK, err
}

// Close closes the client, which releases its locks. The program keeps running.
func (p *Process) Close(ctx context.Context) error {
	_, err := p.ask(ctx, Request{Op: "close"})
	return err
}

// A Grant is the result of a successful acquire.
type Grant struct {
	ID     ID
	Tokens []Token         // one for each lock, or none if the service has no fencing tokens
	Lost   <-chan struct{} // closed when the client notifies the loss, unless a release has succeeded
	Wanted <-chan struct{} // closed when the client notifies that another request waits, after a watch
	Stop   <-chan struct{} // closed when the client tells the grant's work to stop

	process *Process
}

// Check reports whether the client still considers the grant valid.
func (g *Grant) Check(ctx context.Context) (bool, error) {
	return g.process.ask(ctx, Request{Op: "check", Grant: g.ID})
}

// Extend makes the grant last at least maxHold from now. It returns false if the grant was lost.
func (g *Grant) Extend(ctx context.Context, maxHold time.Duration) (bool, error) {
	return g.process.ask(ctx, Request{Op: "extend", Grant: g.ID, MaxHoldMillis: maxHold.Milliseconds()})
}

// Detach ends the grant, but keeps its lock taken for maxHold. It returns the ticket that resumes
// the lock. A grant that was lost is an error.
func (g *Grant) Detach(ctx context.Context, maxHold time.Duration) (ticket string, err error) {
	r, err := g.process.Send(Request{Op: "detach", Grant: g.ID, MaxHoldMillis: maxHold.Milliseconds()}).Wait(ctx)
	if err == nil && !r.OK {
		err = errors.New("the grant was lost before its detach")
	}
	return r.Ticket, err
}

// Release releases the grant. It returns false if the grant was lost.
func (g *Grant) Release(ctx context.Context) (bool, error) {
	return g.process.ask(ctx, Request{Op: "release", Grant: g.ID})
}
