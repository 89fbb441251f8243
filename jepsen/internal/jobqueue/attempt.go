package jobqueue

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// checkEvery is the interval between a holder's checks. Each costs a round trip to its process.
const checkEvery = 25 * time.Millisecond

// An attempt is one acquire through a library, until the end of its grant. Libraries hide their
// sessions, so the history has one for each attempt, whose only grant has the same number. Unless
// the service confirms its end, that grant can be lost at any time after its last successful check.
type attempt struct {
	queue   *Queue
	process *process
	number  uint64
	client  int // changes after an operation without a response
	isBlock bool
	stage   uint64 // that it resumes, or 0

	grant *clientdriver.Grant
	valid int64 // the grant cannot have ended earlier
}

// newAttempt prepares an attempt in a random process. It returns nil once ctx has ended.
func (q *Queue) newAttempt(ctx context.Context) *attempt {
	p := q.anyProcess(ctx)
	if p == nil {
		return nil
	}
	n := q.numbers.Add(1)
	return &attempt{queue: q, process: p, number: n, client: int(n), isBlock: q.oneIn(2)}
}

func (a *attempt) call(o history.Op) *history.Op {
	o.Client, o.Session, o.Grant = a.client, a.number, a.number
	return a.queue.Record.Call(o)
}

func (a *attempt) recordUnknown(o *history.Op) {
	a.queue.Record.Return(o, history.Unknown, "")
	a.client = int(a.queue.numbers.Add(1))
}

func (a *attempt) recordLoss() {
	loss := a.call(history.Op{Kind: history.Loss})
	loss.Call = a.valid
	a.queue.Record.Return(loss, history.Unknown, "")
}

// acquire sends a request for a lock, or with a ticket, and sets the grant if there is one. It
// returns the code of a refusal, which is Unavailable if the outcome is unknown.
func (a *attempt) acquire(ctx context.Context, name string, r clientdriver.Request) (code string) {
	q := a.queue
	asked := history.Op{
		Kind: history.Acquire, Wants: []history.LockSpec{{Name: name, Mode: history.Exclusive}},
		Wait: r.WaitMillis * int64(time.Millisecond), Stage: a.stage,
	}
	o := a.call(asked)
	a.valid = o.Call
	r.Op, r.Work = "acquire", a.isBlock
	call := a.process.Send(r)
	if a.stage != 0 && q.oneIn(40) {
		wait.For(ctx, call.Done(), q.upTo(3*time.Millisecond)) // so that the cancellation races with the grant
		q.expect(a.process, call.Cancel(ctx))
	}
	grant, err := call.Grant(ctx)
	switch {
	case grant != nil:
		a.grant, o.TokenOrder = grant, history.InSequence
		for _, token := range grant.Tokens {
			o.Tokens = append(o.Tokens, uint64(token))
		}
		q.Record.Return(o, history.OK, "")
	case err == nil && r.WaitMillis > 0:
		q.Record.Return(o, history.Fail, history.Timeout)
	case err == nil:
		q.Record.Return(o, history.Fail, history.Busy)
	case clientdriver.Code(err) == "hold_ended" && a.stage != 0:
		q.Record.Return(o, history.Fail, history.NotHeld)
	default:
		q.expect(a.process, err)
		a.recordUnknown(o)
		a.recordLoss()
		q.awaitService(ctx, name)
		return history.Unavailable
	}
	if o.Return-o.Call > int64(ttl/2) {
		a.recordUndelivered(asked, o.Call)
	}
	return o.Code
}

// recordUndelivered records the grant that a slow call might have got first. A library discards one
// whose lease has expired, and asks again.
func (a *attempt) recordUndelivered(asked history.Op, at int64) {
	n := a.queue.numbers.Add(1)
	first := &attempt{queue: a.queue, number: n, client: int(n), valid: at}
	o := first.call(asked)
	o.Call = at
	first.recordUnknown(o)
	first.recordLoss()
}

// work checks the grant until lasts has passed, or the library no longer considers it valid.
func (a *attempt) work(ctx context.Context, lasts time.Duration) {
	for until := time.Now().Add(lasts); ; wait.For(ctx, nil, checkEvery) {
		now := a.queue.Record.Now() // before the check, so that the recorded lease never exceeds the real one
		valid, err := a.grant.Check(ctx)
		a.queue.expect(a.process, err)
		if !valid {
			return
		}
		if a.valid = now; time.Now().After(until) {
			return
		}
	}
}

// succeed releases the grant, or makes its block return. Both free a hold that it has resumed.
func (a *attempt) succeed(ctx context.Context) {
	o := a.call(history.Op{Kind: history.Release, Frees: a.stage != 0})
	ok, err := a.grant.Release(ctx)
	a.queue.expect(a.process, err)
	ok = ok && !a.process.disturbed.Load() // a close might have released it first
	if ok && !a.isBlock {                  // a block has its own result, even if its release is not confirmed
		a.queue.Record.Return(o, history.OK, "")
		return
	}
	if ok {
		a.valid = o.Call + 1 // the search tries the release first, which is nearly always right
	}
	a.recordUnknown(o)
	a.recordLoss()
}

// fail makes the grant's block fail. That must end no more than the loss of the grant would.
func (a *attempt) fail(ctx context.Context) {
	_, err := a.process.Send(clientdriver.Request{Op: "release", Grant: a.grant.ID, Fail: "the export failed"}).Wait(ctx)
	a.queue.expect(a.process, err)
	a.recordLoss()
}

// detach detaches the grant, and ends its block. It returns the message to enqueue, or nil.
func (a *attempt) detach(ctx context.Context, name string, maxHold time.Duration) *message {
	q := a.queue
	r := clientdriver.Request{Op: "detach", Grant: a.grant.ID, MaxHoldMillis: maxHold.Milliseconds()}
	if q.oneIn(25) {
		r.WaitMillis = 1 // it often gives up while the command is on its way
	}
	o := a.call(history.Op{
		Kind: history.Detach, Stage: q.stages.Add(1), MaxHold: r.MaxHoldMillis * int64(time.Millisecond), Parks: true,
	})
	response, err := a.process.Send(r).Wait(ctx)
	q.expect(a.process, err)
	if response.OK {
		q.Record.Return(o, history.OK, "")
		_, err := a.grant.Release(ctx) // it must do nothing, so it is not in the history
		q.expect(a.process, err)
		return &message{
			name: name, ticket: response.Ticket, stage: o.Stage, from: a.process.library, isSecond: a.stage != 0,
			expiry: o.Call + o.MaxHold,
		}
	}
	q.count(Event{kind: unknownDetach})
	a.recordUnknown(o)
	withdrawal := q.Record.Call(history.Op{Kind: history.Lapse, Client: o.Client, Stage: o.Stage})
	withdrawal.Call = o.Call
	q.Record.Return(withdrawal, history.Unknown, "")
	if a.isBlock {
		a.fail(ctx)
		return nil
	}
	release := a.call(history.Op{Kind: history.Release, Frees: a.stage != 0}) // a refusal has kept the grant
	_, err = a.grant.Release(ctx)
	q.expect(a.process, err)
	a.recordUnknown(release)
	a.recordLoss()
	return nil
}
