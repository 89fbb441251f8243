package script

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/lockd-io/lockd/transport/contain"
	"github.com/lockd-io/lockd/transport/resp/data"
	"github.com/lockd-io/lockd/transport/resp/script/frame"
)

// Options of a Runner.
type Options struct {
	// Start starts a worker: Self, unless it is a test. If it is nil, scripts fail.
	Start func() (*Process, error)
	// Logger receives the reasons for which workers have ended, or could not be started. nil logs nothing.
	Logger *slog.Logger
	// Panics contains those in code that takes what a worker sends. nil is one of its own.
	Panics *contain.Panics
}

// A Runner runs scripts in worker processes. It starts the first one for the first script.
type Runner struct {
	Library // the scripts that clients have sent
	start   func() (*Process, error)
	logger  *slog.Logger
	panics  *contain.Panics
	brief   lane // of scripts that run alone
	long    lane // of those that take longer than briefMax, or whose identity has used up its account
	counts  counters
	closing chan struct{}
	warned  sync.Once
	running sync.WaitGroup // goroutines of workers

	mu       sync.Mutex // guards the fields below
	slots    map[string]*slot
	accounts map[string]*account // of identities
	swept    time.Time           // when accounts without a use were removed
	spare    *worker             // takes the place of the next one that ends
	starts   bool                // a spare one is being started
	closed   bool
}

// Slots that belong to no identity. No name of one begins with \x00.
const (
	sharedSlot = ""
	briefSlot  = "\x00brief"
	longSlot   = "\x00long"
	slowSlot   = "\x00slow" // of identities that would share a worker with others, but whose scripts took too much time or memory
)

// A slot has a worker, or will have one.
type slot struct {
	ready  chan struct{} // closed when the rest is set
	worker *worker
	err    error // why there is none
	until  time.Time
}

// NewRunner returns a runner. Close it.
func NewRunner(o Options) *Runner {
	r := &Runner{
		start: o.Start, logger: o.Logger, panics: o.Panics, closing: make(chan struct{}), slots: make(map[string]*slot),
		accounts: make(map[string]*account), brief: lane{slot: briefSlot}, long: lane{slot: longSlot},
	}
	if r.logger == nil {
		r.logger = slog.New(slog.DiscardHandler)
	}
	if r.panics == nil {
		r.panics = contain.New(r.logger)
	}
	return r
}

var (
	errNoWorkers = errors.New("this program runs no scripts: it has no option Start for them")
	errClosed    = errors.New("the node stops")
	// ErrQueued: the script would keep others from its keys for too long, and had no effect.
	ErrQueued = errors.New("scripts of this client take too long, and this one would keep other clients from its keys")
	errOld    = data.Error("TRYAGAIN a script that runs alone needs the latest keys") // no client gets it: see Call.Latest
	errWait   = data.Error("TRYAGAIN the script did not get its turn in time")
)

// execute has a worker run a script. It starts over if the worker ends, unless that is due to the script. The
// error is a data.Error, ErrQueued, or one of x.peek.
func (r *Runner) execute(ctx context.Context, c *Call, x *exchange) (*frame.Result, *worker, error) {
	r.counts.scripts.Add(1)
	account := r.accountOf(c.Identity)
	c.Client.account.Store(account)
	c.Took = 0
	for ends := 0; ; {
		slow := c.Client.IsSlow()
		if c.Queued && (c.Earlier+c.Took > shareMax || !c.Client.KeepsPlace()) {
			return nil, nil, ErrQueued
		}
		alone := (*lane)(nil)
		if c.alone || slow {
			if alone = r.laneOf(c, slow); !c.Latest && x.tx != nil {
				return nil, nil, errOld
			}
		}
		w, err := r.workerFor(ctx, c, alone, slow)
		if err != nil {
			return nil, nil, err
		}
		x.restart(alone != nil, alone == &r.brief)
		result, j, took := x.runOn(w, c.Script, alone, slow)
		if alone == nil {
			took = account.sharedTime(took, result, j)
		}
		if c.Took += took; !slow {
			account.charge(c, took, alone != nil)
		}
		switch {
		case x.failed == errBrief:
			c.long = true
		case result != nil && result.Outcome == frame.UnknownText:
			w.forget(c.Script.Sum)
		case result != nil && result.Outcome == frame.NeedsAnswers && alone == nil:
			c.alone = true
		case result != nil && result.Outcome == frame.NeedsKey && alone == nil:
			enough, err := x.learn(result.Text)
			if err != nil {
				return nil, nil, err
			}
			c.alone = enough || c.Took > shareMax
		case result != nil:
			if x.took > askingMax || c.suspect == tooLarge && result.Took > shortMax {
				r.markSlow(c)
			}
			if x.took > askingMax {
				r.warnStopped(c, tooLong)
			}
			return result, w, nil
		case !j.fate.suspected:
		case !w.alone:
			c.alone, c.suspect = true, j.fate.cause
			if c.suspect == tooLong { // the memory may be that of an earlier script
				r.markSlow(c)
			}
		default:
			if ends++; j.fate.cause != none && j.fate.cause != hangs || j.exit.Crashed || ends == endsMax {
				r.markSlow(c)
				r.warnStopped(c, j.fate.cause)
				return nil, nil, reasonOf(j)
			}
		}
		if ctx.Err() != nil {
			return nil, nil, errWait
		}
	}
}

// runOn has a worker run the script, and then ends its turn if it runs alone: even if the answer to a question panics.
// Then the worker would wait for that forever, so it is stopped.
func (x *exchange) runOn(w *worker, s *Script, alone *lane, slow bool) (result *frame.Result, j *job, took time.Duration) {
	began := time.Now()
	defer func() {
		if j == nil {
			w.stop(invalid)
		}
		if took = time.Since(began); alone != nil {
			alone.leave(slow, took)
		}
	}()
	result, j = w.run(s, &x.script, x.answer)
	return result, j, 0
}

// sharedTime is what a script has taken of a worker that others use, too, where it took some time until its end.
func (a *account) sharedTime(took time.Duration, result *frame.Result, j *job) time.Duration {
	switch {
	case result != nil:
		return min(max(result.Took, 0), took) // without the scripts before it
	case j.fate.suspected:
		a.chargeEnd()
		return min(shareMax, took)
	}
	return 0
}

// reasonOf is the reply to a script that has ended its worker.
func reasonOf(j *job) data.Error {
	switch j.fate.cause {
	case tooLong:
		return data.Error(fmt.Sprintf("LOCKD the script was stopped, and had no effect: it takes more than %d ms of CPU time, or %v", timeMax.Milliseconds(), timeMax*wallFactor))
	case tooLarge:
		return data.Error(fmt.Sprintf("LOCKD the script was stopped, and had no effect: it takes more than %d MiB of memory", memoryMax>>20))
	case hangs:
		return data.Error("TRYAGAIN the script was stopped, and had no effect: the node is too busy to finish it")
	}
	return data.Error("LOCKD the script has ended its interpreter, and had no effect: " + j.exit.Reason)
}

// markSlow is called when a script has exceeded a limit. From now on, its connection runs scripts alone. Each
// new connection of the same identity could stop a worker again, so that is no longer the one of other
// identities.
func (r *Runner) markSlow(c *Call) {
	now := time.Now()
	extend(&c.Client.slowUntil, now, slowTime)
	extend(&r.accountOf(c.Identity).apartUntil, now, slowTime)
}

// warnStopped logs whose script was stopped for time or memory. It omits the text and the
// arguments, which can contain secrets.
func (r *Runner) warnStopped(c *Call, why cause) {
	limit := map[cause]string{tooLong: "time", tooLarge: "memory"}[why]
	if limit != "" && r.accountOf(c.Identity).mayWarn() {
		r.logger.Warn("a Redis client's script exceeded a limit and was stopped",
			"identity", c.Identity, "sha", c.Script.Sum, "limit", limit)
	}
}

// sharedBy is the slot that an identity shares with others.
func sharedBy(a *account) string {
	if isBefore(&a.apartUntil) {
		return slowSlot
	}
	return sharedSlot
}

// workerFor returns the worker for a script, which has its turn if it runs alone.
func (r *Runner) workerFor(ctx context.Context, c *Call, alone *lane, slow bool) (*worker, error) {
	if alone == nil {
		shared := sharedBy(c.Client.account.Load())
		if c.Known {
			return r.worker(ctx, c.Identity, shared)
		}
		return r.worker(ctx, shared, shared)
	}
	turn := ctx
	if c.Queued {
		var cancel context.CancelFunc
		turn, cancel = context.WithTimeout(ctx, shareWait)
		defer cancel()
	}
	if err := alone.enter(turn, c.Identity, slow); err != nil {
		if ctx.Err() == nil {
			return nil, ErrQueued
		}
		return nil, errWait
	}
	w, err := r.worker(ctx, alone.slot, alone.slot)
	if err != nil {
		alone.turns.Leave()
	}
	return w, err
}
