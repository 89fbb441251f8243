package script

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/script/frame"
	"github.com/lockd-io/lockd/transport/serving/contain"
)

// Options configures a Runner.
type Options struct {
	// Start starts a worker. It is Self except in tests. If it is nil, scripts fail.
	Start func() (*Process, error)
	// Logger receives the reasons why workers exited or failed to start. If it is nil, nothing is
	// logged.
	Logger *slog.Logger
	// Panics contains panics in the code that handles worker output. If it is nil, the Runner
	// creates its own.
	Panics *contain.Panics
}

// A Runner runs scripts in worker processes, which it starts on demand.
type Runner struct {
	Library // the scripts that clients have sent
	start   func() (*Process, error)
	logger  *slog.Logger
	panics  *contain.Panics
	brief   lane // for solo scripts
	long    lane // for those that exceed briefMax or their identity's budget
	counts  counters
	closing chan struct{}
	warned  sync.Once
	running sync.WaitGroup // the workers' goroutines

	mu       sync.Mutex // guards the fields below
	slots    map[string]*slot
	accounts map[string]*account // by identity
	swept    time.Time           // when idle accounts were last removed
	spare    *worker             // replaces the next worker that exits
	starts   bool                // a spare is starting
	closed   bool
}

// Slots that belong to no identity. No identity's name starts with \x00.
const (
	sharedSlot = ""
	briefSlot  = "\x00brief"
	longSlot   = "\x00long"
	slowSlot   = "\x00slow" // shared by identities whose scripts used too much time or memory
)

// A slot holds a worker that is running or starting.
type slot struct {
	ready  chan struct{} // closed once the other fields are set
	worker *worker
	err    error // why the worker failed to start
	until  time.Time
}

// NewRunner returns a runner, which the caller must close.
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
	errNoWorkers = errors.New("scripts are disabled: Options.Start is not set")
	errClosed    = errors.New("node is stopping")
	// ErrQueued means that the script would block its key queues for too long. It had no effect.
	ErrQueued = errors.New("script would block other clients for too long")
	errStale  = data.Error("TRYAGAIN a solo script needs the latest keys") // never reaches a client; see Call.Latest
	errLeft   = errors.New("client has disconnected")
	errWait   = data.Error("TRYAGAIN timed out waiting to run the script")
)

// execute runs a script in a worker. It retries if the worker exits, unless the script is at fault.
// An error is a data.Error, ErrQueued or errLeft, or comes from x.peek.
func (r *Runner) execute(ctx context.Context, c *Call, x *exchange) (*frame.Result, *worker, error) {
	r.counts.scripts.Add(1)
	account := r.accountOf(c.Identity)
	c.Client.account.Store(account)
	c.Took = 0
	for ends := 0; ; {
		if x.job == nil {
			if err := r.assign(ctx, c, x); err != nil {
				return nil, nil, err
			}
		}
		w, alone := x.worker, x.lane
		result, j, took := x.run(c)
		if alone == nil {
			took = account.sharedTime(took, result, j)
		}
		c.Took += took
		if !x.slow {
			account.charge(c, took, alone != nil)
		}
		switch {
		case x.failed == errBrief, w.brief && j.fate == fate{suspected: true, cause: tooLong}:
			c.long = true
		case result != nil && result.Outcome == frame.UnknownText:
			w.forget(c.Script.Sum)
		case result != nil && result.Outcome == frame.NeedsInteractive && alone == nil:
			c.alone = true
		case result != nil && result.Outcome == frame.NeedsKey && alone == nil:
			enough, err := x.learn(result.Text)
			if err != nil {
				return nil, nil, err
			}
			c.alone = enough || c.Took > shareMax
		case result != nil:
			if x.took > interactiveMax || c.suspect == tooLarge && result.Took > shortMax {
				r.markSlow(c)
			}
			return result, w, nil
		case !j.fate.suspected:
		case !w.alone:
			c.alone, c.suspect = true, j.fate.cause
			if c.suspect == tooLong { // excess memory might be an earlier script's
				r.markSlow(c)
			}
		default:
			ends++
			if j.fate.cause != none && j.fate.cause != hangs || j.exit.Crashed || ends == exitsMax {
				r.markSlow(c)
				return nil, nil, reasonOf(j)
			}
		}
		if ctx.Err() != nil {
			return nil, nil, errWait
		}
	}
}

// assign chooses the worker for a script's next run, and waits for its turn if it runs solo.
func (r *Runner) assign(ctx context.Context, c *Call, x *exchange) (err error) {
	x.slow = c.Client.IsSlow()
	if c.Queued && (c.Earlier+c.Took > shareMax || !c.Client.MayQueue()) {
		return ErrQueued
	}
	x.lane = nil
	if c.alone || x.slow {
		x.lane = r.laneOf(c, x.slow)
		if !c.Latest && x.tx != nil {
			return errStale
		}
	}
	x.worker, err = r.workerFor(ctx, c, x.lane, x.slow)
	x.restart(x.lane != nil, x.lane == &r.brief)
	return err
}

// run runs the script and then releases the lane, if any, even if serving a request panics. In that
// case it also stops the worker, which would otherwise wait forever.
func (x *exchange) run(c *Call) (result *frame.Result, j *job, took time.Duration) {
	defer func() {
		if j == nil {
			x.worker.stop(invalid)
		}
		x.job = nil
		took = time.Since(x.began)
		if x.lane != nil {
			x.lane.leave(x.slow, took)
		}
	}()
	if x.job == nil {
		x.job = x.worker.add(c.Identity, c.Script, &x.script)
		x.worker.flush()
	}
	// The wait counts across workers, or scripts that keep killing them could stay ahead forever.
	patience := max(yieldMax-time.Since(x.firstSent), checkInterval)
	//fault:flood-starves-shared-worker false
	if x.lane == nil && x.worker.isHeldUp(x.job, patience) {
		c.alone = true
		return nil, new(job), 0 // the worker still owns x.job
	}
	return x.worker.await(x.job, x.respond), x.job, 0
}

// sharedTime returns the time that a script used in a shared worker, given its elapsed time.
func (a *account) sharedTime(took time.Duration, result *frame.Result, j *job) time.Duration {
	switch {
	case result != nil:
		return min(max(result.Took, 0), took) // excludes the scripts ahead of it
	case j.fate.suspected:
		a.chargeExit()
		return min(shareMax, took)
	}
	return 0
}

// reasonOf returns the error reply for a script that killed its worker.
func reasonOf(j *job) data.Error {
	switch j.fate.cause {
	case tooLong:
		return data.Error(fmt.Sprintf("LOCKD the script was stopped and had no effect: it used more than %d "+
			"ms of CPU time, or ran for more than %v", timeMax.Milliseconds(), timeMax*wallFactor))
	case tooLarge:
		return data.Error(fmt.Sprintf("LOCKD the script was stopped and had no effect: it used more than %d MiB of memory",
			memoryMax>>20))
	case hangs:
		return data.Error("TRYAGAIN the script was stopped and had no effect: the node is too busy to finish it")
	default:
		return data.Error("LOCKD the script crashed its interpreter and had no effect: " + j.exit.Reason)
	}
}

// markSlow is called when a script has exceeded a limit. Its connection now runs scripts solo. Its
// identity also stops sharing a worker with well-behaved identities, because every new connection
// could kill that worker again.
func (r *Runner) markSlow(c *Call) {
	now := time.Now()
	c.Client.slow.extend(now, slowTime)
	r.accountOf(c.Identity).isolated.extend(now, slowTime)
}

// sharedSlotOf returns the slot for a script that does not run solo, and the one to use instead if
// there are too many.
func sharedSlotOf(c *Call) (name, shared string) {
	shared = sharedSlot
	if c.Client.account.Load().isolated.isActive() {
		shared = slowSlot
	}
	if c.Known {
		return c.Identity, shared
	}
	return shared, shared
}

// workerFor returns the worker for a script, after entering the lane if the script runs solo.
func (r *Runner) workerFor(ctx context.Context, c *Call, alone *lane, slow bool) (*worker, error) {
	if alone == nil {
		name, shared := sharedSlotOf(c)
		return r.workerUnlessLeft(ctx, c, name, shared)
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
	w, err := r.workerUnlessLeft(ctx, c, alone.slot, alone.slot)
	if err != nil {
		alone.turns.Leave()
	}
	return w, err
}

// workerUnlessLeft is like worker, but drops the script if its client has left meanwhile.
func (r *Runner) workerUnlessLeft(ctx context.Context, c *Call, name, shared string) (*worker, error) {
	w, err := r.worker(ctx, name, shared)
	//fault:withdrawn-script-runs false
	if err == nil && c.isWithdrawn() {
		return nil, errLeft
	}
	return w, err
}
