package sessiontest

import (
	"context"
	"sync"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// Agent returns an agent, and its line to the state machine.
func (w *World) Agent() (*agent.Agent, *Line) {
	w.T.Helper()
	l := &Line{Backend: w.Machine.Another()}
	a, err := agent.New(w.Clocked(l), agent.Options{TTL: TTL, Label: "agent"})
	if err != nil {
		w.T.Fatal(err)
	}
	w.Agents, w.Lines = append(w.Agents, a), append(w.Lines, l)
	return a, l
}

// Beneficiary is a session that sends no commands itself.
func (w *World) Beneficiary(n byte) agent.Beneficiary {
	w.T.Helper()
	b := agent.Beneficiary{Secret: api.Secret{n, 1}}
	r, err := w.Machine.Do(w.Ctx, api.Command{
		Op: api.OpOpen, Nonce: api.Nonce{Hi: 77, Lo: uint64(n)}, Secret: b.Secret, TTL: api.Hour,
	})
	if err != nil || r.Status != api.StatusOK {
		w.T.Fatalf("got %+v, %v; want StatusOK", r, err)
	}
	b.Session = r.Session
	return b
}

// Request returns an exclusive request for one name.
func Request(to agent.Beneficiary, name string, wait time.Duration) agent.Request {
	r := agent.Request{For: to, Specs: []api.LockSpec{backend.Exclusive(name)}, Wait: wait}
	if to.Session == 0 {
		r.MaxHold = time.Hour
	}
	return r
}

type Result struct {
	api.Result
	Err error
}

// Asks runs Agent.Acquire in the background.
func (w *World) Asks(ctx context.Context, a *agent.Agent, r agent.Request) <-chan Result {
	answered := make(chan Result, 1)
	go func() {
		r, err := a.Acquire(ctx, r)
		answered <- Result{r, err}
	}()
	synctest.Wait()
	return answered
}

// NoSession is a beneficiary without a session, with a proof like an HTTP client's.
var NoSession = agent.Beneficiary{Proof: 7}

// Gets calls Agent.Acquire and checks its status.
func (w *World) Gets(a *agent.Agent, r agent.Request, status api.Status) api.Result {
	w.T.Helper()
	got, err := a.Acquire(w.Ctx, r)
	if err != nil || got.Status != status {
		w.T.Fatalf("%+v, %v, want status %d", got, err, status)
	}
	return got
}

// LostAnswer executes only the first command with the given op, and drops its response.
func LostAnswer(op api.Op) Doing {
	var mu sync.Mutex
	done := false
	return func(_ context.Context, c api.Command, pass Pass) (api.Result, error) {
		mu.Lock()
		defer mu.Unlock()
		if c.Op == op && !done {
			done = true
			_, _ = pass()
		}
		return api.Result{}, ErrLine
	}
}
