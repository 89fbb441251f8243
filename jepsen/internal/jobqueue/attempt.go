package jobqueue

import (
	"context"
	"errors"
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
	locks   []history.LockSpec
	stage   uint64 // that it resumes, or 0

	grant *clientdriver.Grant
	safe  int64 // the service cannot end the grant earlier, except at the client's request
	valid int64 // the grant cannot have ended earlier
}

// newAttempt prepares an attempt in a random process. It returns nil once ctx has ended.
func (q *Queue) newAttempt(ctx context.Context, locks []history.LockSpec) *attempt {
	p := q.anyProcess(ctx)
	if p == nil {
		return nil
	}
	n := q.numbers.Add(1)
	return &attempt{queue: q, process: p, number: n, client: int(n), isBlock: q.oneIn(2), locks: locks}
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

// acquire sends a request for its locks, or with a ticket, and sets the grant if there is one. It
// returns the code of a refusal, which is Unavailable if the outcome is unknown.
func (a *attempt) acquire(ctx context.Context, r clientdriver.Request) (code string) {
	q := a.queue
	asked := history.Op{
		Kind: history.Acquire, Wants: a.locks, Wait: r.WaitMillis * int64(time.Millisecond), Stage: a.stage,
	}
	o := a.call(asked)
	a.valid = o.Call
	if r.MaxHoldMillis == 0 {
		a.safe = o.Call + int64(ttl/2) // the acquire renews its session
	}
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
		q.awaitService(ctx, a.locks[0].Name)
		return history.Unavailable
	}
	if o.Code != history.Timeout { // which a library can report by itself
		a.process.debts.noteServed(o)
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

// succeed releases the grant, or makes its block return. Both free the locks that it has resumed.
// It reports whether the library has accepted that, so that a queue would not redeliver the job.
func (a *attempt) succeed(ctx context.Context) bool {
	o := a.call(history.Op{Kind: history.Release, Frees: a.stage != 0})
	ok, err := a.grant.Release(ctx)
	a.queue.expect(a.process, err)
	ok = ok && !a.process.disturbed.Load() // a close might have released it first
	// A block has its own result, even if its release is not confirmed. After a while, a resumed
	// grant might have ended, and a finish have taken the place of its release.
	if ok && !a.isBlock && (a.stage == 0 || a.queue.Record.Now() < a.safe) {
		a.queue.Record.Return(o, history.OK, "")
		return true
	}
	if ok {
		a.valid = o.Call + 1 // the search tries the release first, which is nearly always right
	}
	a.recordUnconfirmed(o)
	return ok
}

// recordUnconfirmed records a release that might have failed. The library then finishes its ticket.
func (a *attempt) recordUnconfirmed(release *history.Op) {
	a.recordUnknown(release)
	a.recordLoss()
	if !release.Frees {
		return
	}
	finish := a.newFinish()
	finish.Call = release.Call + 2
	a.recordUnknown(finish)
	a.process.debts.add(a.number)
}

func (a *attempt) newFinish() *history.Op {
	return a.queue.Record.Call(history.Op{
		Kind: history.Finish, Client: a.client, Session: a.number, Wants: a.locks, Stage: a.stage,
	})
}

// discard discards the ticket of the attempt's stage, and reports whether the service has confirmed
// it.
func (a *attempt) discard(ctx context.Context, ticket string) bool {
	o := a.newFinish()
	response, err := a.process.Send(clientdriver.Request{Op: "discard", Ticket: ticket}).Wait(ctx)
	a.queue.expect(a.process, err)
	if !response.OK {
		a.recordUnknown(o)
		a.queue.awaitService(ctx, a.locks[0].Name)
		return false
	}
	a.queue.Record.Return(o, history.OK, "")
	return true
}

// revoke has an operator revoke the grant of a block, which then fails. It reports whether the
// service has confirmed that.
func (a *attempt) revoke(ctx context.Context) bool {
	o := a.call(history.Op{Kind: history.Loss, Frees: true})
	i := a.queue.draw(len(a.locks))
	isRevoked := a.queue.revoke(ctx, a.locks[i].Name, uint64(a.grant.Tokens[i]))
	if isRevoked {
		a.queue.Record.Return(o, history.OK, "")
	} else {
		a.recordUnknown(o)
	}
	a.fail(ctx)
	return isRevoked
}

// fail makes the grant's block fail. That must end no more than the loss of the grant would.
func (a *attempt) fail(ctx context.Context) {
	a.raise(ctx)
	a.recordLoss()
}

func (a *attempt) raise(ctx context.Context) {
	_, err := a.process.Send(clientdriver.Request{Op: "release", Grant: a.grant.ID, Fail: "the export failed"}).Wait(ctx)
	a.queue.expect(a.process, err)
}

// detach detaches the grant or hands it off, and ends its block. It returns the message to enqueue,
// or nil and whether that is because the enqueue has failed.
func (a *attempt) detach(ctx context.Context, maxHold time.Duration) (m *message, enqueueFailed bool) {
	q := a.queue
	r := clientdriver.Request{Op: "detach", Grant: a.grant.ID, MaxHoldMillis: maxHold.Milliseconds()}
	asked := history.Op{
		Kind: history.Detach, Stage: q.stages.Add(1), MaxHold: r.MaxHoldMillis * int64(time.Millisecond), Parks: true,
	}
	if !q.Basic && !q.oneIn(4) {
		r.Op, asked.Follows = "hand_off", a.stage
		if q.oneIn(4) {
			r.Fail = "the broker is down"
		}
	}
	if q.oneIn(25) {
		r.WaitMillis = 1 // it often gives up while the command is on its way
	}
	o := a.call(asked)
	response, err := a.process.Send(r).Wait(ctx)
	if failure, is := errors.AsType[*clientdriver.Error](err); is && failure.Code == "failed" && r.Fail != "" {
		q.Record.Return(o, history.OK, "")
		q.noteTicket(failure.Message, o.Stage)
		a.recordWithdrawal(o)
		a.leaveDetached(ctx, true)
		return nil, true
	}
	q.expect(a.process, err)
	if !response.OK {
		a.abandonDetach(ctx, o)
		return nil, false
	}
	q.Record.Return(o, history.OK, "")
	q.noteTicket(response.Ticket, o.Stage)
	a.leaveDetached(ctx, false)
	return &message{
		locks: a.locks, ticket: response.Ticket, stage: o.Stage, from: a.process.library, isHandoff: o.Follows != 0,
		expiry: o.Call + o.MaxHold, hasDuplicates: q.oneIn(2),
	}, false
}

// leaveDetached releases a detached grant. That must do nothing, so it is not in the history.
func (a *attempt) leaveDetached(ctx context.Context, fails bool) {
	if fails && a.isBlock {
		a.raise(ctx)
		return
	}
	_, err := a.grant.Release(ctx)
	a.queue.expect(a.process, err)
}

// recordWithdrawal records that the library must end the ticket of a detach, which no queue has.
func (a *attempt) recordWithdrawal(detach *history.Op) {
	o := a.queue.Record.Call(history.Op{Kind: history.Lapse, Client: detach.Client, Stage: detach.Stage, Withdrawn: true})
	o.Call = detach.Call
	a.queue.Record.Return(o, history.Unknown, "")
	a.process.debts.add(a.number)
}

// abandonDetach ends the grant of a detach whose outcome is unknown.
func (a *attempt) abandonDetach(ctx context.Context, detach *history.Op) {
	a.queue.count(Event{kind: unknownDetach})
	a.recordUnknown(detach)
	a.recordWithdrawal(detach)
	if a.isBlock {
		a.fail(ctx)
		return
	}
	release := a.call(history.Op{Kind: history.Release, Frees: a.stage != 0}) // a refusal has kept the grant
	_, err := a.grant.Release(ctx)
	a.queue.expect(a.process, err)
	a.recordUnconfirmed(release)
}
