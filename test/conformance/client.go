package conformance

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// A client is a process of the program under test, and the proxies between it and the cluster.
type client struct {
	t       *trial
	process *clientdriver.Process
	net     *network
	number  int // among the clients of a fake, which share a process
}

// client starts a process. prepare sets up the network first, because a client may connect at once.
func (t *trial) client(prepare ...func(*network)) *client {
	if t.fake != nil {
		return t.fakeClient()
	}
	t.mu.Lock()
	number := len(t.clients) + 1
	t.mu.Unlock()
	c := &client{t: t, process: t.start(fmt.Sprint("client ", number)), net: newNetwork(t, number)}
	t.mu.Lock()
	t.clients = append(t.clients, c)
	t.mu.Unlock()
	if t.named {
		c.net.listenAsName()
	} else {
		t.must(c.net.listen())
	}
	for _, f := range prepare {
		f(c.net)
	}
	c.ask(c.net.connect())
	return c
}

// start starts the program, whose lines appear in the exchange under name.
func (t *trial) start(name string) *clientdriver.Process {
	program := t.suite.Program
	program.Env = append(slices.Clip(program.Env), fmt.Sprint("LOCKD_ENDPOINTS_ONLY=", t.endpointsOnly))
	program.Trace = func(direction string, line []byte) { t.note(name, "%s %s", direction, line) }
	process, err := clientdriver.Start(program)
	t.must(err)
	return process
}

// stop closes the client, so that its locks do not stay in the cluster, and ends the process.
func (c *client) stop(ctx context.Context) {
	c.net.heal()
	_ = c.process.Resume()
	_ = c.process.Close(ctx)
	c.process.Kill()
	c.net.close()
}

func (c *client) send(r clientdriver.Request) *clientdriver.Call {
	r.Client = c.number
	return c.process.Send(r)
}

// result waits for a response. It returns the code of an error that is among the allowed ones.
func (c *client) result(call *clientdriver.Call, allowed ...string) (r clientdriver.Response, code string) {
	ctx, cancel := c.t.step()
	defer cancel()
	r, err := call.Wait(ctx)
	code = clientdriver.Code(err)
	if err != nil && ctx.Err() != nil {
		c.t.timedOut(ctx, fmt.Sprint("the response to request ", call.ID))
	}
	if err != nil && !slices.Contains(allowed, code) {
		c.t.expect(code != "unavailable" && code != "lost", "request %d: %v", call.ID, err)
		c.t.require(false, "request %d: %v", call.ID, err)
	}
	return r, code
}

// endsWithin reports whether a call has its response within d. It tells two of a client's timeouts
// apart. A slow machine can make it false.
func (t *trial) endsWithin(call *clientdriver.Call, d time.Duration) bool {
	select {
	case <-call.Done():
	case <-time.After(d):
	case <-t.ctx.Done():
	}
	return closed(call.Done())
}

func (c *client) ask(r clientdriver.Request) clientdriver.Response {
	response, _ := c.result(c.send(r))
	return response
}

// request returns an acquire of exclusive locks.
func request(waitMillis int64, names ...string) clientdriver.Request {
	r := clientdriver.Request{WaitMillis: waitMillis}
	for _, name := range names {
		r.Locks = append(r.Locks, clientdriver.Lock{Name: name})
	}
	return r
}

func campaign(name, candidate string) clientdriver.Request {
	r := request(clientdriver.Forever, name)
	r.Candidate = candidate
	return r
}

func nested(outer *clientdriver.Grant, name string) clientdriver.Request {
	r := request(clientdriver.Forever, name)
	r.Within = []clientdriver.ID{outer.ID}
	return r
}

// begin sends an acquire, with the trial's prefix added to its names.
func (c *client) begin(r clientdriver.Request) *clientdriver.Call {
	r.Op, r.Locks = "acquire", slices.Clone(r.Locks)
	for i := range r.Locks {
		r.Locks[i].Name = c.t.prefix + r.Locks[i].Name
	}
	return c.send(r)
}

// outcome returns an acquire's grant, or nil if the client reports that the lock is held.
func (c *client) outcome(call *clientdriver.Call) *clientdriver.Grant {
	c.result(call)
	g, _ := call.Grant(c.t.ctx) // result has handled any error
	c.t.require(g == nil || len(g.Tokens) > 0, "acquire %d has no tokens", call.ID)
	return g
}

// granted returns the grant of an acquire that must succeed.
func (c *client) granted(call *clientdriver.Call) *clientdriver.Grant {
	g := c.outcome(call)
	c.t.require(g != nil, "acquire %d failed, although no other holder was in its way", call.ID)
	return g
}

// refused waits for an acquire that must fail because the lock is held.
func (c *client) refused(call *clientdriver.Call) {
	c.t.require(c.outcome(call) == nil, "acquire %d succeeded, although the lock was held", call.ID)
}

func (c *client) try(name string) *clientdriver.Call { return c.begin(request(0, name)) }
func (c *client) wait(name string) *clientdriver.Call {
	return c.begin(request(clientdriver.Forever, name))
}
func (c *client) acquire(name string) *clientdriver.Grant {
	return c.granted(c.wait(name))
}

func (c *client) valid(g *clientdriver.Grant) bool {
	return c.ask(clientdriver.Request{Op: "check", Grant: g.ID}).OK
}

// release releases a grant that should still be valid.
func (c *client) release(g *clientdriver.Grant) {
	c.t.expect(c.ask(clientdriver.Request{Op: "release", Grant: g.ID}).OK,
		"the release reports that grant %d was lost", g.ID)
}

// releaseLost releases a grant that the client must report as lost.
func (c *client) releaseLost(g *clientdriver.Grant) {
	c.t.require(!c.ask(clientdriver.Request{Op: "release", Grant: g.ID}).OK,
		"the release of the lost grant %d reports success", g.ID)
}

// requireClosed waits for an acquire that must fail because the client is closed.
func (c *client) requireClosed(call *clientdriver.Call) {
	_, code := c.result(call, "closed")
	c.t.require(code != "", "acquire %d of a closed client returned without an error", call.ID)
}

// requireLost checks a grant whose lock the rival has got.
func (c *client) requireLost(g *clientdriver.Grant) {
	c.t.require(!c.valid(g), "TWO HOLDERS: grant %d passed a check after the rival had got the lock", g.ID)
	c.awaitLoss(g)
}

// awaitLoss waits until the client knows that a grant is lost.
func (c *client) awaitLoss(g *clientdriver.Grant) {
	if !c.notifies() {
		c.t.poll(fmt.Sprintf("grant %d to fail a check", g.ID), func() bool { return !c.valid(g) })
		return
	}
	c.t.await(g.Lost, fmt.Sprintf("the notification that grant %d is lost", g.ID))
	c.t.require(!c.valid(g), "grant %d passed a check after its loss was notified", g.ID)
}

func (c *client) notifies() bool { return c.t.declares("lost") }
