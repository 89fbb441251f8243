package checker

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/test/kit"
)

// A simulation runs concurrent clients against the state machine. Each operation is called,
// executed and completed in separate steps, which are interleaved at random. The history is valid
// by construction.
type simulation struct {
	rng     *rand.Rand
	state   *fsm.State
	index   api.Index
	now     int64 // shared by the state machine and the clients
	clients []*client
	number  int  // clients created so far
	stores  bool // clients also store lock values
	history history.History
}

// A client is one session. A client that gets no response is replaced.
type client struct {
	w           *simulation
	number      int
	session     api.SessionID
	ttl         api.Duration
	seq         api.Seq
	renewal     api.Seq
	grants      []api.GrantID
	got         *history.Op // the last granted acquire, or nil
	ended       bool
	pausedUntil int64

	op        *history.Op // in flight
	command   api.Command
	executed  bool
	answer    *api.Result
	abandoned bool // it is withdrawing the acquire in flight
}

func newSimulation(seed uint64, clients int) *simulation {
	w := &simulation{rng: rand.New(rand.NewPCG(seed, 1)), state: fsm.New(), now: 1}
	for range clients {
		w.clients = append(w.clients, w.newClient())
	}
	return w
}

func (w *simulation) tick() int64 {
	w.now += (1 + w.rng.Int64N(3)) * int64(time.Millisecond)
	return w.now
}

func (w *simulation) apply(c api.Command) api.Result {
	w.index++
	entry := fsm.Entry{Term: 1, Now: api.Instant(w.tick()), Commands: []api.Command{c}}
	var answer api.Result
	for _, o := range w.state.Apply(w.index, 1, &entry) {
		if o.Kind == api.OutcomeResponse {
			answer = o.Result
			continue
		}
		for _, other := range w.clients {
			if other.session == o.Key.Session {
				other.onEvent(o)
			}
		}
	}
	return answer
}

func (w *simulation) newClient() *client {
	w.number++
	c := &client{w: w, number: w.number, ttl: api.TTLMin + api.Duration(w.rng.Int64N(int64(api.TTLMin)))}
	call := w.tick()
	r := w.apply(api.Command{
		Op: api.OpOpen, Nonce: api.Nonce{Hi: 1, Lo: uint64(w.number)}, Secret: api.Secret{1}, TTL: c.ttl,
	})
	if r.Status != api.StatusOK {
		panic(fmt.Sprintf("open: %+v", r))
	}
	c.session = r.Session
	w.record(&history.Op{
		Client: c.number, Kind: history.Open, Session: uint64(r.Session), TTL: int64(c.ttl), Call: call,
	}, history.OK, "")
	return c
}

// record adds an operation that returns now to the history.
func (w *simulation) record(o *history.Op, status history.Status, code string) {
	o.ID, o.Status, o.Code = len(w.history)+1, status, code
	if status != history.Unknown {
		o.Return = w.tick()
	}
	w.history = append(w.history, *o)
}

// onEvent handles the end of a wait or of the session.
func (c *client) onEvent(o api.Outcome) {
	switch o.Kind {
	case api.OutcomeEnded:
		c.ended = true
	case api.OutcomeGranted:
		if c.op != nil && c.executed && o.Key.Seq == c.command.Seq {
			c.answer = &o.Result
		}
	default: // the simulated client ignores other outcomes here
	}
}

var machineWants = [][]api.LockSpec{
	{{Name: "a", Kind: api.KindLock, Mode: api.Exclusive}},
	{{Name: "a", Kind: api.KindLock, Mode: api.Shared}},
	{{Name: "b", Kind: api.KindLock, Mode: api.Exclusive}},
	{{Name: "a", Kind: api.KindLock, Mode: api.Exclusive}, {Name: "b", Kind: api.KindLock, Mode: api.Shared}},
	{{Name: "s", Kind: api.KindSemaphore, Mode: api.Counted, Permits: 1, Limit: 3}},
	{{Name: "s", Kind: api.KindSemaphore, Mode: api.Counted, Permits: 2, Limit: 3}},
}

// call starts an operation.
func (c *client) call() {
	rng := c.w.rng
	c.command = api.Command{Session: c.session}
	c.op = &history.Op{Client: c.number, Session: uint64(c.session)}
	c.executed, c.answer, c.abandoned = false, nil, false
	numbered := true
	switch n := rng.IntN(10); {
	case n < 4 || len(c.grants) == 0 && n < 7:
		wants := machineWants[rng.IntN(len(machineWants))]
		c.op.Kind, c.command.Op, c.command.Specs = history.Acquire, api.OpAcquire, wants
		c.op.Owner = []string{"o", "p"}[rng.IntN(2)]
		c.command.Owner = c.op.Owner
		if rng.IntN(3) > 0 {
			c.command.Wait = api.Duration(1 + rng.Int64N(int64(100*time.Millisecond)))
			c.op.Wait = int64(c.command.Wait)
		}
		c.op.Wants = workload.LockSpecs(wants)
	case n < 7:
		at := rng.IntN(len(c.grants))
		c.op.Kind, c.command.Op, c.command.Grant = history.Release, api.OpRelease, c.grants[at]
		if rng.IntN(5) > 0 { // otherwise it is released again later
			c.grants = append(c.grants[:at:at], c.grants[at+1:]...)
		}
		c.op.Grant = uint64(c.command.Grant)
	case c.w.stores && c.got != nil && (n == 7 && rng.IntN(2) == 0 || n == 8):
		name := c.got.Wants[0].Name
		c.op.Kind, c.op.Grant, c.op.Wants, c.op.Tokens = history.Store, c.got.Grant, c.got.Wants[:1], c.got.Tokens[:1]
		c.op.Value = []string{"", fmt.Sprintf("%d#%d", c.session, c.seq)}[rng.IntN(2)]
		c.command.Op, c.command.Specs, c.command.Body = api.OpStore, []api.LockSpec{{Name: name}}, c.op.Value
		c.command.Within = []api.GrantRef{{Session: c.session, Grant: api.GrantID(c.got.Grant), Proof: api.Secret{1}.Proof()}}
	case n < 8:
		c.op.Kind, c.op.Name, numbered = history.Inspect, []string{"a", "b", "s"}[rng.IntN(3)], false
	default:
		c.renewal++
		c.op.Kind, c.command.Op, c.command.Seq, numbered = history.Renew, api.OpRenew, c.renewal, false
	}
	if numbered {
		c.seq++
		c.command.Seq, c.command.Mark = c.seq, c.seq
	}
	c.op.Call = c.w.tick()
}

// execute applies the operation in flight to the machine.
func (c *client) execute() {
	c.executed = true
	if c.op.Kind == history.Inspect {
		l := c.w.state.View().Lock(c.op.Name)
		c.op.Holders, c.op.Value = workload.Holders(l.Holders), l.Stored.Value
		c.answer = &api.Result{Status: api.StatusOK, Index: c.w.index}
		return
	}
	if r := c.w.apply(c.command); r.Status != api.StatusQueued {
		c.answer = &r
	} else {
		c.op.Queued = workload.Position(r)
	}
}

// abandon withdraws the acquire in flight, granted or not. The acquire might still arrive later.
func (c *client) abandon() {
	late := c.command
	c.seq++
	c.command = api.Command{
		Session: c.session, Op: api.OpAbandon, Target: late.Seq, Seq: c.seq, Mark: late.Seq,
	}
	came := c.executed
	c.abandoned, c.answer, c.op.Queued = true, nil, nil
	c.execute()
	if c.answer != nil && c.answer.Status == api.StatusOK {
		c.answer.Status = api.StatusAbandoned
	}
	if !came && c.w.rng.IntN(2) == 0 {
		c.w.apply(late)
	}
}

// endUnanswered ends the operation in flight without a response.
func (c *client) endUnanswered() {
	code := ""
	if c.abandoned {
		code = history.Abandoned
	}
	c.w.record(c.op, history.Unknown, code)
}

// endAnswered ends the operation in flight with its response.
func (c *client) endAnswered() {
	r, o := c.answer, c.op
	c.op = nil
	o.At = workload.Position(*r)
	if o.Kind == history.Acquire && r.Status == api.StatusOK {
		workload.SetGrant(o, *r)
		c.grants, c.got = append(c.grants, r.Grant), o
	}
	status, code := workload.Outcome(r.Status)
	c.w.record(o, status, code)
}

// step advances one client by a step, or replaces it.
func (w *simulation) step() {
	at := w.rng.IntN(len(w.clients))
	c := w.clients[at]
	switch {
	case c.op == nil && w.now < c.pausedUntil:
		w.passTime()
	case c.op == nil && w.rng.IntN(30) == 0:
		c.pausedUntil = w.now + int64(c.ttl)/2 + w.rng.Int64N(int64(c.ttl))
	case c.op == nil && c.ended && w.rng.IntN(2) == 0: // otherwise it finds out from a response
		w.clients[at] = w.newClient()
	case c.op == nil:
		c.call()
	case w.rng.IntN(60) == 0 && c.op.Kind != history.Inspect: // the response, if any, is lost
		if !c.executed && w.rng.IntN(2) == 0 {
			c.execute()
		}
		c.endUnanswered()
		w.clients[at] = w.newClient()
	case c.op.Kind == history.Acquire && !c.abandoned && w.rng.IntN(12) == 0:
		c.abandon()
	case !c.executed:
		c.execute()
	case c.answer != nil:
		c.endAnswered()
	case c.ended: // no response will come
		c.endUnanswered()
		w.clients[at] = w.newClient()
	default:
		w.passTime()
	}
}

// passTime advances the time.
func (w *simulation) passTime() {
	w.apply(api.Command{Op: api.OpRead, Nonce: api.Nonce{Hi: 2, Lo: uint64(w.index)}})
}

// finish ends the operations in flight and returns the history.
func (w *simulation) finish() history.History {
	for _, c := range w.clients {
		if c.op != nil && c.op.Kind != history.Inspect {
			c.endUnanswered()
		}
	}
	return w.history
}

// Every history of the state machine passes.
func TestMachineHistories(t *testing.T) {
	seeds := kit.Size(100, 30)
	seen := map[string]int{}
	for seed := range uint64(seeds) {
		w := newSimulation(seed, 2+int(seed%5))
		w.stores = true
		for range 1000 {
			w.step()
		}
		h := w.finish()
		for i := range h {
			seen[fmt.Sprintf("%s %s %s", h[i].Kind, h[i].Status, h[i].Code)]++
		}
		got := Linearizable(h, 20*time.Second)
		if got.Verdict != verdict.Pass {
			t.Fatalf("seed %d: %v: %v", seed, got.Verdict, got.Findings)
		}
		if got := Witnessed(h); got.Verdict != verdict.Pass || got.Ops < len(h)/2 {
			t.Fatalf("seed %d: the witness of %d of %d: %v", seed, got.Ops, len(h), got.Findings)
		}
	}
	for _, what := range []string{"acquire ok ", "acquire fail busy", "acquire fail timeout", "acquire fail abandoned",
		"acquire unknown ", "acquire fail no_session",
		"release ok ", "release fail not_held", "release unknown ", "inspect ok ", "renew ok ", "store ok ",
		"store fail not_held", "store unknown "} {
		if seen[what] < seeds/2 {
			t.Errorf("%q: only %d in %d histories", what, seen[what], seeds)
		}
	}
	t.Log(seen)
}
