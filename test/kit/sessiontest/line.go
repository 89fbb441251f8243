package sessiontest

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Line is a client's connection to the state machine, with injectable faults. It logs what the
// Client sent and when, and what the state machine executed.
type Line struct {
	backend.Backend

	mu     sync.Mutex // guards the fields below
	do     Doing      // nil passes commands through
	events func(o api.Outcome) bool
	asked  []Said
	done   []Said
	extra  chan api.Outcome // injected into the event stream
	first  func()           // called before each step of any kind; may be nil
	end    func()           // ends the event stream
}

type Doing func(ctx context.Context, c api.Command, pass Pass) (api.Result, error)

// A Pass executes the command at the state machine.
type Pass func() (api.Result, error)

type Said struct {
	api.Command
	At     time.Time
	Result api.Result
}

// ErrLine is the error of a command that was sent while the line was down.
var ErrLine = errors.Join(errors.New("the line is down"), lockapi.ErrUnknown)

// Before arranges for f to be called before each call to the backend.
func (l *Line) Before(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.first = f
}

func (l *Line) step() {
	l.mu.Lock()
	first := l.first
	l.mu.Unlock()
	if first != nil {
		first()
	}
}

// Inspect counts as a step too.
func (l *Line) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	l.step()
	return l.Backend.Inspect(ctx, q)
}

func (l *Line) Do(ctx context.Context, c api.Command) (api.Result, error) {
	l.step()
	l.mu.Lock()
	l.asked = append(l.asked, Said{Command: c, At: time.Now()})
	do := l.do
	l.mu.Unlock()
	pass := func() (api.Result, error) {
		r, err := l.Backend.Do(context.Background(), c)
		l.mu.Lock()
		l.done = append(l.done, Said{Command: c, At: time.Now(), Result: r})
		l.mu.Unlock()
		return r, err
	}
	if do == nil {
		if ctx.Err() != nil {
			return api.Result{}, errors.Join(lockapi.ErrUnavailable, ctx.Err())
		}
		return pass()
	}
	return do(ctx, c, pass)
}

// Attach filters and injects events.
func (l *Line) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	l.step()
	ctx, end := context.WithCancel(ctx)
	in, err := l.Backend.Attach(ctx, a)
	if err != nil {
		end()
		return nil, err
	}
	l.mu.Lock()
	l.end = end
	l.extra = make(chan api.Outcome)
	extra := l.extra
	l.mu.Unlock()
	out := make(chan api.Outcome)
	go func() {
		defer close(out)
		for {
			var o api.Outcome
			var open bool
			select {
			case o, open = <-in:
				if !open {
					return
				}
				l.mu.Lock()
				events := l.events
				l.mu.Unlock()
				if events != nil && !events(o) {
					continue
				}
			case o = <-extra:
			case <-ctx.Done():
				return
			}
			select {
			case out <- o:
			case <-ctx.Done():
				return
			}
		}
	}()
	return out, nil
}

// Behave sets what happens to commands and events from now on.
func (l *Line) Behave(do Doing, events func(api.Outcome) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.do, l.events = do, events
}

// Cut drops all traffic in both directions. Calls hang for a while and then fail.
func (l *Line) Cut() {
	l.Behave(func(ctx context.Context, _ api.Command, _ Pass) (api.Result, error) {
		select {
		case <-ctx.Done():
			return api.Result{}, errors.Join(ErrLine, ctx.Err())
		case <-time.After(50 * time.Millisecond): // like a backend that retries internally
			return api.Result{}, ErrLine
		}
	}, func(api.Outcome) bool { return false })
}

// LoseAcquireResponses has every command executed, but no acquire gets its response.
func (l *Line) LoseAcquireResponses() {
	l.Behave(func(_ context.Context, c api.Command, pass Pass) (api.Result, error) {
		r, err := pass()
		if c.Op == api.OpAcquire {
			return api.Result{}, ErrLine
		}
		return r, err
	}, nil)
}

func (l *Line) Heal() { l.Behave(nil, nil) }

// Inject adds an event to the client's stream.
func (l *Line) Inject(o api.Outcome) {
	l.mu.Lock()
	extra := l.extra
	l.mu.Unlock()
	extra <- o
}

// Forget clears the log.
func (l *Line) Forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.asked, l.done = nil, nil
}

// Ops returns the commands with one of the given ops, or all commands if no op is given.
func Ops(all []Said, ops ...api.Op) []Said {
	var some []Said
	for _, s := range all {
		if len(ops) == 0 || slices.Contains(ops, s.Op) {
			some = append(some, s)
		}
	}
	return some
}

// Executed lists the commands that the state machine received, optionally filtered by op.
func (l *Line) Executed(only ...api.Op) []Said {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Ops(l.done, only...)
}

// Sent lists the commands that the client sent, optionally filtered by op.
func (l *Line) Sent(only ...api.Op) []Said {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Ops(l.asked, only...)
}

// HangUp ends the client's event stream, as a broken connection does.
func (l *Line) HangUp() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.end()
}
