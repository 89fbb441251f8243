package main

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

type function = func(context.Context, lockapi.Token) error

// A hold is an acquire, and then its grant.
type hold struct {
	caller context.Context
	cancel context.CancelFunc
	grant  *lockapi.Grant // nil for a leader, whose function gets only a context

	work   context.Context // of its function; nil for a plain grant
	order  chan error      // what the function is to return
	result chan error      // of the function's wrapper

	triedDetach atomic.Bool // a detach ends the grant, but not the function's context
}

// hold returns the hold of an acquire. A cancel can ask for it before the acquire does.
func (d *driver) hold(id clientdriver.ID) *hold {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.holds[id] == nil {
		h := &hold{order: make(chan error, 1), result: make(chan error, 1)}
		h.caller, h.cancel = context.WithCancel(context.Background())
		d.holds[id] = h
	}
	return d.holds[id]
}

func (d *driver) serveHold(h *hold, r request) response {
	ctx := context.Background()
	switch {
	case r.Op == "cancel":
		h.cancel()
		return response{OK: true}
	case r.Op == "check":
		return response{OK: h.isValid()}
	case r.Op == "close" && h.work != nil:
		return d.close(h.work) // Close recognizes its caller by the context
	case r.Op == "release" && h.work != nil:
		return h.finish(r)
	case h.grant == nil:
	case r.Op == "release":
		return response{OK: h.grant.Release(ctx) == nil}
	case r.Op == "extend":
		return whileHeld(h.grant.Extend(ctx, millis(r.MaxHoldMillis)))
	case r.Op == "detach", r.Op == "hand_off":
		return h.detach(ctx, r)
	case r.Op == "store":
		return whileHeld(h.grant.Store(ctx, r.Value))
	case r.Op == "watch":
		go h.notifyWanted(r.Grant)
		return response{OK: true}
	}
	return response{Error: "unsupported"}
}

func (h *hold) detach(ctx context.Context, r request) response {
	ctx, cancel := withWait(ctx, r)
	defer cancel()
	h.triedDetach.Store(true)
	var ticket string
	var err, failure error
	if r.Op == "detach" {
		ticket, err = h.grant.Detach(ctx, millis(r.MaxHoldMillis))
	} else {
		err = h.grant.HandOff(ctx, millis(r.MaxHoldMillis), func(_ context.Context, enqueued string) error {
			if ticket = enqueued; r.Fail != "" {
				failure = errors.New(r.Fail)
			}
			return failure
		})
	}
	switch {
	case err == nil:
		return response{OK: true, Ticket: ticket}
	case errors.Is(err, failure):
		return response{Error: "failed", Message: ticket}
	case errors.Is(err, lockapi.ErrUnknown):
		return response{Error: "unavailable", Message: err.Error()}
	case errors.Is(err, lockapi.ErrConflict):
		return response{Error: "invalid", Message: err.Error()}
	}
	return whileHeld(err)
}

// whileHeld responds with whether the grant was still held for a call.
func whileHeld(err error) response {
	if errors.Is(err, lockapi.ErrLost) || errors.Is(err, lockapi.ErrNotHeld) || errors.Is(err, lockapi.ErrClosed) {
		return response{}
	}
	return respond(response{OK: true}, err)
}

// nest returns a context that is nested in the hold, but ends only with caller.
func (h *hold) nest(caller context.Context) context.Context {
	if h.work == nil {
		return lockapi.Within(caller, h.grant.Chain())
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(h.work))
	context.AfterFunc(caller, cancel)
	return ctx
}

func isLost(work context.Context) bool {
	return work.Err() != nil && errors.Is(context.Cause(work), lockapi.ErrLost)
}

// isValid trusts a live context, as a function would. Closing cancels it, but keeps the grant.
func (h *hold) isValid() bool {
	return h.work != nil && h.work.Err() == nil && !h.triedDetach.Load() || h.grant != nil && h.grant.Valid()
}

// start calls a wrapper with a function that runs until finish, whatever its context says. It
// returns once the function has started, or the wrapper has failed.
func (h *hold) start(r request, wrapper func(function) error) response {
	started := make(chan response, 1)
	go func() {
		h.result <- wrapper(func(work context.Context, token lockapi.Token) error {
			h.work = work
			defer context.AfterFunc(work, func() { h.notifyStop(r.ID) })()
			started <- h.describe(r, token)
			return <-h.order
		})
	}()
	select {
	case success := <-started:
		return success
	case err := <-h.result:
		return respond(response{}, err)
	}
}

func (h *hold) describe(r request, token lockapi.Token) response {
	success := response{OK: true, Tokens: []clientdriver.Token{clientdriver.Token(token)}}
	if len(r.Locks) > 1 || r.Ticket != "" {
		success.Tokens = tokensOf(h.grant, r)
	}
	if r.Job != nil {
		success.SlotMillis = lockapi.SlotOf(h.work).UnixMilli()
	}
	return success
}

// finish makes the function return, and waits for its wrapper.
func (h *hold) finish(r request) response {
	var failure error
	if r.Fail != "" {
		failure = errors.New(r.Fail)
	}
	if r.Stop {
		h.cancel()
	}
	h.order <- failure
	err := <-h.result
	if errors.Is(err, failure) && !errors.Is(err, lockapi.ErrLost) {
		return response{OK: true}
	}
	return whileHeld(err)
}

func (h *hold) notifyStop(id clientdriver.ID) {
	clientdriver.Print(response{Stop: id})
	if isLost(h.work) {
		clientdriver.Print(response{Lost: id})
	} else if h.grant != nil { // it can still be lost after a close
		h.notifyLoss(id)
	}
}

func (h *hold) notifyLoss(id clientdriver.ID) {
	<-h.grant.Done()
	if errors.Is(h.grant.Err(), lockapi.ErrLost) {
		clientdriver.Print(response{Lost: id})
	}
}

func (h *hold) notifyWanted(id clientdriver.ID) {
	select {
	case <-h.grant.Wanted():
		clientdriver.Print(response{Wanted: id})
	case <-h.grant.Done():
	}
}
