package script

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
)

// A Call is one invocation of a script by a client.
type Call struct {
	Client   *Client
	Identity string // the client's identity
	Known    bool   // the identity gets a dedicated worker
	Script   *Script
	Keys     []string
	Queued   bool // other commands wait for its keys until it finishes
	Latest   bool // the keys were read after the call arrived; otherwise it might rerun
	// Arguments is ARGV.
	Arguments []string
	// Withdrawn, if not nil, reports whether the client has left, so that a script that has had to
	// wait need not run.
	Withdrawn func() bool
	// Earlier is the time used by earlier scripts in the same transaction. The limits on blocking
	// key queues apply to the total.
	Earlier time.Duration
	// Took is set by Run to the time that other commands might have waited for the script.
	Took time.Duration
	// Size is set by Run to the memory used by the reply or error and by the script's changes.
	Size int

	started *exchange // set by Start

	// Learned from earlier runs:
	alone   bool  // it must run solo
	long    bool  // it takes longer than briefMax
	suspect cause // why the node stopped a shared worker that was running it
}

// WaitsForTurn reports whether the script must wait for its turn in a lane.
func (c *Call) WaitsForTurn() bool { return c.alone || c.Client.IsSlow() }

func (c *Call) isWithdrawn() bool { return c.Withdrawn != nil && c.Withdrawn() }

// Run runs a script as part of a transaction. peek returns a key without adding it to the
// transaction, and a later tx.Read must return the same. The reply is as for data.Tx.Run. After an
// error, the transaction is incomplete and must not be committed.
func (r *Runner) Run(
	ctx context.Context, c *Call, tx *data.Tx, peek func(name string) (data.Key, error),
) (reply any, err error) {
	x := c.started
	c.started = nil
	if x == nil || x.tx != tx {
		x = newExchange(ctx, c, tx, peek)
		if err := x.gather(); err != nil {
			return nil, err
		}
	}
	x.queued = c.Queued
	result, w, err := r.execute(ctx, c, x)
	c.Size = 0
	if result != nil {
		c.Size = result.Size
	}
	switch {
	case err != nil:
		return nil, err
	case x.failed != nil:
		return nil, x.failed
	case result.Outcome == frame.Failed:
		return nil, data.Error(result.Text)
	case result.Outcome == frame.NotCompiled:
		failure := r.notCompiled(c, result)
		if failure.IsRefusal() {
			return nil, failure
		}
		return failure, nil
	}
	if err = errOutcome; result.Outcome == frame.Ran { // a script that can make requests never yields NeedsKey
		err = x.adopt(result)
	}
	if err != nil {
		if !errors.Is(err, errChanges) && !errors.Is(err, errOutcome) && !errors.Is(err, data.ErrChange) &&
			!errors.As(err, new(data.Error)) {
			return nil, err // the transaction's error, caused by keys it used earlier
		}
		w.stop(invalid)
		return nil, data.Error("LOCKD the script worker sent an invalid result and was stopped: " + err.Error())
	}
	return result.Reply, nil
}

// Check compiles a script in a worker. Any error is a data.Error.
func (r *Runner) Check(ctx context.Context, c *Call) error {
	result, _, err := r.execute(ctx, c, &exchange{ctx: ctx, script: frame.Script{Sum: c.Script.Sum, CompileOnly: true}})
	if err == nil && result.Outcome == frame.NotCompiled {
		return r.notCompiled(c, result)
	}
	return err
}

// notCompiled forgets a script that did not compile, and returns the error for it: a refusal if the
// script is valid Lua that lockd does not support.
func (r *Runner) notCompiled(c *Call, result *frame.Result) data.Error {
	r.Remove(c.Script)
	if failure := data.Error(result.Text); failure.IsRefusal() {
		return failure
	}
	return data.Error("ERR Error compiling script: " + result.Text)
}

// An exchange is the conversation between a node and a worker about one script.
type exchange struct {
	tx     *data.Tx
	peek   func(name string) (data.Key, error)
	script frame.Script
	names  []string // keys that the worker has: script.Known, then the requested ones
	failed error    // a request's error, other than a data.Error; it aborts the script
	size   int      // total size of the values in script.Known
	queued bool     // see Call
	brief  bool     // briefMax applies

	// The current run:
	worker *worker
	lane   *lane // nil unless it runs solo
	slow   bool  // its client is slow
	job    *job  // nil until it is sent

	ctx       context.Context
	requests  int
	took      time.Duration // time spent between requests
	responded time.Time     // when the last response was sent
	began     time.Time     // when the current run was assigned
	firstSent time.Time     // when the first one was
}

func newExchange(ctx context.Context, c *Call, tx *data.Tx, peek func(name string) (data.Key, error)) *exchange {
	script := frame.Script{Sum: c.Script.Sum, Prefix: tx.Prefix, Keys: c.Keys, Arguments: c.Arguments}
	return &exchange{ctx: ctx, tx: tx, peek: peek, script: script}
}

// gather reads the keys that are sent with the script.
func (x *exchange) gather() error {
	for i, key := range x.script.Keys {
		if i == sentKeysMax || x.size > sentSizeMax {
			break
		}
		if err := x.send(x.script.Prefix + key); err != nil {
			return err
		}
	}
	return nil
}

// send adds a key to the ones sent with the script.
func (x *exchange) send(name string) error {
	k, err := x.read(name)
	if err != nil {
		return err
	}
	x.size += len(k.Value)
	x.names, x.script.Known = append(x.names, name), append(x.script.Known, k)
	return nil
}

// learn adds a key that the script turned out to need. enough means that the script needs too many,
// and must run solo and request them.
func (x *exchange) learn(name string) (enough bool, err error) {
	if x.tx == nil || len(name) > frame.NameMax {
		return false, data.Error("LOCKD " + frame.ErrInvalid.Error())
	}
	if len(x.script.Others) == learnedMax || x.size > sentSizeMax {
		return true, nil
	}
	x.script.Others = append(x.script.Others, name)
	return false, x.send(name)
}

// restart discards the requests of a previous run.
func (x *exchange) restart(alone, brief bool) {
	x.names = x.names[:len(x.script.Known)]
	x.failed = nil
	x.requests = 0
	x.took = 0
	x.script.Interactive = alone
	x.brief = brief
	x.began = time.Now()
	if x.firstSent.IsZero() {
		x.firstSent = x.began
	}
}

// mayAsk returns an error if the script must abort. Each request resets the worker's watchdog, so a
// script that only makes requests and catches every error would never stop. Even the node's
// response time blocks the script's key queues.
func (x *exchange) mayAsk() error {
	x.requests++
	if x.requests > 1 {
		x.took += time.Since(x.responded)
	}
	switch {
	case x.brief && x.took > briefMax:
		return errBrief
	case x.ctx.Err() != nil:
		return errWait
	case x.queued && time.Since(x.began) > shareWait:
		return ErrQueued
	case x.requests > requestsMax || len(x.names) == requestsMax:
		return data.Error(fmt.Sprintf("LOCKD the script was stopped and had no effect: it requested keys or key "+
			"listings more than %d times", requestsMax))
	case x.took > interactiveMax:
		return data.Error(fmt.Sprintf("LOCKD the script was stopped and had no effect: it used more than %v", interactiveMax))
	}
	return nil
}

// read returns a key with the transaction's changes applied. An error reply is returned as a
// Refusal, not as an error.
func (x *exchange) read(name string) (frame.Known, error) {
	k, ok := x.tx.Current(name)
	if !ok {
		var err error
		if k, err = x.peek(name); err != nil {
			refusal := data.Error("")
			if !errors.As(err, &refusal) {
				return frame.Known{}, err
			}
			return frame.Known{Refusal: string(refusal)}, nil
		}
	}
	return frame.Known{Key: k}, nil
}

// respond serves a worker's request.
func (x *exchange) respond(q *frame.Request) *frame.Response {
	a := new(frame.Response)
	defer func() { x.responded = time.Now() }()
	x.failed = x.mayAsk()
	switch {
	case x.failed != nil:
	case x.tx == nil:
		x.failed = frame.ErrInvalid // it should only be compiling
	case q.List:
		refusal := data.Error("")
		a.Names, x.failed = x.tx.Names(q.Name)
		if errors.As(x.failed, &refusal) {
			a.Refusal, x.failed = string(refusal), nil
		}
	default:
		a.Known, x.failed = x.read(q.Name)
		if x.failed == nil {
			x.names = append(x.names, q.Name)
		}
	}
	a.Abort = x.failed != nil
	return a
}

var (
	errChanges = errors.New("unknown or duplicate key in changes")
	errOutcome = errors.New("unexpected outcome")
	errBrief   = errors.New("too slow for the brief lane")
)

// adopt merges the script's changes into the transaction. The result is untrusted, because the
// worker has run untrusted code.
func (x *exchange) adopt(result *frame.Result) error {
	adopted := make([]bool, len(x.names))
	for i := range result.Changes {
		c := &result.Changes[i]
		if c.At >= len(x.names) || adopted[c.At] {
			return errChanges
		}
		adopted[c.At], c.Name = true, x.names[c.At]
		if err := x.tx.Adopt(&c.Change); err != nil {
			return err
		}
	}
	x.tx.DidRead = x.tx.DidRead || result.DidRead
	x.tx.ReadClock = x.tx.ReadClock || result.ReadClock
	x.tx.Messages = append(x.tx.Messages, result.Messages...)
	return nil
}
