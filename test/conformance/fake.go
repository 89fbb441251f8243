package conformance

import (
	"context"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// rivalNumber is the rival's number among the clients of a fake. The first client under test has
// 0, the default, and further ones follow the rival.
const rivalNumber = 1

// A fakeRival is a client of the fake under test. It owns the trial's only process, because a fake
// lives in memory.
type fakeRival struct{ *client }

func newFakeRival(t *trial) *fakeRival {
	return &fakeRival{&client{t: t, process: t.start("driver"), number: rivalNumber}}
}

// fakeClient adds a client to the fake. Its network has no endpoints, so filters see nothing.
func (t *trial) fakeClient() *client {
	c := &client{t: t, process: t.fake.process, number: t.fakeClients, net: newNetwork(t, 0)}
	if c.number >= rivalNumber {
		c.number++
	}
	t.fakeClients++
	c.connectToFake()
	return c
}

func (c *client) connectToFake() {
	c.ask(clientdriver.Request{Op: "connect", Fake: true, TTLMillis: c.t.ttl.Milliseconds()})
}

func (r *fakeRival) inspect(name string) lockapi.LockInfo {
	lock := r.ask(clientdriver.Request{Op: "inspect", Name: r.t.prefix + name})
	return lockapi.LockInfo{HolderCount: lock.Holders, WaiterCount: lock.Waiters}
}

func (r *fakeRival) try(name string) *rivalGrant {
	if g := r.outcome(r.client.try(name)); g != nil {
		return r.grant(name, g)
	}
	return nil
}

func (r *fakeRival) wait(name string) *rivalWait {
	call := r.client.wait(name)
	return &rivalWait{call.Done(), func() *rivalGrant { return r.grant(name, r.granted(call)) }}
}

func (r *fakeRival) grant(name string, g *clientdriver.Grant) *rivalGrant {
	return &rivalGrant{name, g.Tokens[0], func() { r.release(g) }}
}

func (r *fakeRival) revoke(name string) {
	r.ask(clientdriver.Request{Op: "revoke", Name: r.t.prefix + name})
}

func (r *fakeRival) close(context.Context) { r.process.Kill() }
