package main

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/manager"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

type step = clientdriver.Step

var errOrdered = errors.New("the work failed, as its step ordered")

// A program is a client whose callers perform the steps of the contract table. It asks for no
// signal unless a step says so, because that can tell a leader to stop.
type program struct {
	client  *lockapi.Client
	manager *manager.Manager
	callers sync.Map // *caller, by name
	held    sync.Map // *held, by Step.Hold
}

// A caller is a goroutine that performs one step at a time.
type caller struct {
	*program
	calls   chan call
	current call
}

type call struct {
	step
	result chan response
}

func (p *program) perform(s step) response {
	found, exists := p.callers.LoadOrStore(s.Caller, &caller{program: p, calls: make(chan call)})
	c := found.(*caller)
	if !exists {
		go func() { c.reply(response{}, c.serve(context.Background(), "")) }()
	}
	result := make(chan response, 1)
	c.calls <- call{s, result}
	return <-result
}

// serve performs steps inside a hold, until one ends it. That step's reply is left to the caller.
func (c *caller) serve(ctx context.Context, inside string) error {
	for {
		c.current = <-c.calls
		switch s := c.current; {
		case s.Verb == "quit", s.Verb == "end" && s.Hold == inside:
			return nil
		case s.Verb == "fail":
			return errOrdered
		}
		r, err := c.do(ctx, c.current.step)
		if c.current.Verb == "quit" {
			return nil
		}
		c.reply(r, err)
	}
}

// reply responds to the latest step.
func (c *caller) reply(r response, err error) {
	r.OK = true
	isRelease := c.current.Verb == "end" || c.current.Verb == "release"
	if isRelease && errors.Is(err, lockapi.ErrUnknown) && !errors.Is(err, lockapi.ErrLost) {
		r.Value = "unconfirmed"
	} else if err != nil {
		r = response{Error: outcomeOf(err), Message: err.Error()}
	}
	c.current.result <- r
}

func outcomeOf(err error) string {
	for _, kind := range []struct {
		err  error
		name string
	}{
		{errOrdered, "failed"}, {context.Canceled, "canceled"}, {lockapi.ErrLost, "lost"}, {lockapi.ErrClosed, "closed"},
		{lockapi.ErrNotHeld, "not_held"}, {lockapi.ErrConflict, "conflict"}, {lockapi.ErrNotAcquired, "busy"},
		{context.DeadlineExceeded, "expired"},
	} {
		if errors.Is(err, kind.err) {
			return kind.name
		}
	}
	return respond(response{}, err).Error
}

func (c *caller) do(ctx context.Context, s step) (r response, err error) {
	switch s.Verb {
	case "acquire":
		err = c.acquire(ctx, s)
	case "status":
		var locked bool
		locked, err = c.handleOf(s).isLocked(ctx)
		r.Value = map[bool]string{true: "locked", false: "unlocked"}[locked]
	case "stats":
		total := c.manager.Stats().Total
		r.Value = fmt.Sprintf("%d acquisitions, %d failures", total.Acquisitions, total.Failures)
	case "close":
		if err = c.client.Close(ctx); errors.Is(err, lockapi.ErrStillRunning) {
			err = nil
		}
	default:
		h, _ := c.held.Load(s.Hold)
		return h.(*held).use(s)
	}
	return r, err
}

// A held is the result of an acquire, in any form.
type held struct {
	grant   *lockapi.Grant // nil for a leader
	check   func() error
	done    func() <-chan struct{}
	release func(context.Context) error
	store   func(context.Context, string) error
	tokenOf func(name string) lockapi.Token
}

// checkOf returns a check that asks Valid first, because Err stays set once Done is closed.
func checkOf(valid func() bool, why func() error) func() error {
	return func() error {
		if valid() {
			return nil
		}
		return why()
	}
}

func (h *held) use(s step) (r response, err error) {
	ctx := context.Background()
	switch s.Verb {
	case "end", "release":
		err = h.release(ctx)
	case "check":
		err = h.check()
	case "token":
		r.Tokens = []clientdriver.Token{clientdriver.Token(h.grant.Token)}
	case "tokens":
		for _, l := range s.Locks {
			r.Tokens = append(r.Tokens, clientdriver.Token(h.tokenOf(l.Name)))
		}
	case "extend":
		err = h.grant.Extend(ctx, optional(s.MaxHoldMillis))
	case "store":
		err = h.store(ctx, "value")
	case "await":
		<-h.done()
		r.Value = "told"
	case "listen":
		select {
		case <-h.done():
			r.Value = "told"
		default:
			r.Value = "untold"
		}
	case "wanted":
		select {
		case <-h.done():
			r.Value = "told"
		case <-h.grant.Wanted():
		}
	default:
		err = lockapi.ErrUnsupported
	}
	return r, err
}
