package conformance

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

func holdCases() []testCase {
	const undelivered = "Minimum hold: a grant that never reached its caller leaves none, "
	minHold, minHoldAndCancel := []string{"min_hold"}, []string{"min_hold", "cancel"}
	wanted, values := []string{"wanted"}, []string{"values"}
	return []testCase{
		{name: "min-hold-stale", run: minHoldStale, ttl: time.Second, needs: minHoldAndCancel,
			rule: undelivered + "even if the client knows it"},
		{name: "min-hold", run: minHoldOutlasts, ttl: time.Second, needs: minHold, fake: true,
			rule: "Minimum hold: it outlasts a release, and then ends"},
		{name: "values-lost", run: valuesLost, ttl: time.Second, needs: values,
			rule: "Stored values: the client sends no store for a grant that is no longer valid"},
		{name: "min-hold-canceled", run: minHoldCanceled, needs: minHoldAndCancel,
			rule: undelivered + "because the client sends abandon"},
		{name: "min-hold-closed", run: minHoldClosed, needs: minHold,
			rule: undelivered + "because the client sends abandon before close"},
		{name: "note", run: note, needs: []string{"note"}, fake: true,
			rule: "Requests: listings show who and why, and equal notes do not re-enter a lock"},
		{name: "wanted", run: wantedOnce, needs: wanted, fake: true,
			rule: "Wanted locks: a watched grant is wanted once a request waits for it, and stays valid"},
		{name: "wanted-reconnect", run: wantedReconnect, needs: wanted,
			rule: "Wanted locks: the watch and its event survive a broken connection"},
		{name: "values", run: storedValues, needs: values, fake: true,
			rule: "Stored values: only the current holder stores, and every client then loads that value"},
		{name: "values-order", run: valuesOrder, needs: values,
			rule: "Stored values: one store per name is in flight, so a delayed one never overwrites a later one"},
	}
}

func withMinHold(name string, minHold time.Duration) clientdriver.Request {
	r := request(clientdriver.Forever, name)
	r.MinHoldMillis = minHold.Milliseconds()
	return r
}

func minHoldOutlasts(t *trial) {
	c := t.client()
	c.acquire("connected")
	began := time.Now()
	c.release(c.granted(c.begin(withMinHold("a", t.ttl))))
	t.assume(time.Since(began) < t.ttl*3/4, "the release was too slow to tell")
	t.rivalAcquires("a")
	took := time.Since(began)
	t.require(took > t.ttl*9/10, "the rival got the lock %v into a min hold of %v", took, t.ttl)
}

// requireNoMinHold waits until no session holds a lock, and checks that it is free then.
func (t *trial) requireNoMinHold(name string) {
	t.poll(fmt.Sprintf("the client to give up %q", name), func() bool {
		holders := t.inspect(name).Holders
		t.require(len(holders) == 0 || holders[0].Session != 0, "a grant that was never delivered has left a min hold")
		return len(holders) == 0
	})
}

func minHoldCanceled(t *trial) {
	c := t.client()
	grant := c.net.withholdGrants()
	call := c.begin(withMinHold("a", longTTL))
	t.await(grant.sprung, "the acquire")
	c.cancel(call)
	c.net.heal()
	t.requireNoMinHold("a")
}

func minHoldClosed(t *trial) {
	c := t.client()
	grant := c.net.withholdGrants()
	call := c.begin(withMinHold("a", longTTL))
	t.await(grant.sprung, "the acquire")
	closing := c.send(clientdriver.Request{Op: "close"})
	c.requireClosed(call)
	c.net.heal()
	c.result(closing)
	t.requireNoMinHold("a")
}

// minHoldStale cancels an acquire whose grant has arrived too late to be valid, while the client
// waits for a renewal.
func minHoldStale(t *trial) {
	var isStale atomic.Bool
	early, late := newTrap(), newTrap()
	c := t.client(func(n *network) {
		n.intercept(func(m *message) bool {
			switch {
			case m.isGrant() && isStale.Load():
				late.catch(m)
				return true
			case m.isGrant():
				early.catch(m)
			}
			return lengthenSession(m) && !m.isResponse()
		})
	})
	call := c.begin(withMinHold("a", longTTL))
	t.await(early.sprung, "the acquire")
	t.sleep(t.ttl)
	isStale.Store(true)
	t.poll("the client to send the acquire again", func() bool { return closed(late.sprung) || closed(call.Done()) })
	t.sleep(t.ttl / 10) // to read the response
	c.ask(clientdriver.Request{Op: "cancel", Grant: call.ID})
	_, code := c.result(call, "canceled", "lost", "unavailable")
	t.require(code != "", "the client delivered a grant that had expired")
	c.net.heal()
	t.requireNoMinHold("a")
}

func note(t *trial) {
	c := t.client()
	for i, n := range []struct{ who, why string }{
		{"anna", `release 4.2: "café"`},
		{"anna", ""},
		{"", "backup"},
	} {
		name := fmt.Sprint(i)
		r := request(0, name)
		r.Who, r.Why = n.who, n.why
		c.granted(c.begin(r))
		c.refused(c.begin(r))
		if t.fake == nil {
			holders := t.inspect(name).Holders
			t.require(len(holders) == 1 && holders[0].Who == n.who && holders[0].Why == n.why,
				"the holders %+v do not show %+v", holders, n)
		}
	}
}

func (c *client) watch(g *clientdriver.Grant) *clientdriver.Call {
	return c.send(clientdriver.Request{Op: "watch", Grant: g.ID})
}

func (c *client) awaitWanted(g *clientdriver.Grant) {
	c.t.await(g.Wanted, fmt.Sprintf("the notification that grant %d is wanted", g.ID))
	c.t.require(c.valid(g) && !closed(g.Lost), "grant %d ended because it was wanted", g.ID)
}

func wantedOnce(t *trial) {
	c := t.client()
	first, second := c.acquire("first"), c.acquire("second")
	idle := c.acquire("idle")
	c.result(c.watch(idle))
	c.result(c.watch(first))
	waiting := t.rivalWaits("first")
	c.awaitWanted(first)
	c.release(first)
	t.rivalGets(waiting)

	t.rivalWaits("second")
	t.awaitLock("second", 1, 1)
	c.result(c.watch(second))
	c.awaitWanted(second)
	t.require(!closed(idle.Wanted), "grant %d is reported as wanted, although no request waits for it", idle.ID)
}

func wantedReconnect(t *trial) {
	c := t.client()
	g := c.acquire("a")
	cut := c.net.cutAt(func(m *message) bool { return m.Op == "watch" })
	c.watch(g)
	t.await(cut.sprung, "the watch")
	c.net.cutAt(func(m *message) bool { return m.Event == "wanted" })
	t.rivalWaits("a")
	c.awaitWanted(g)
}

func (c *client) store(g *clientdriver.Grant, value string) *clientdriver.Call {
	return c.send(clientdriver.Request{Op: "store", Grant: g.ID, Value: value})
}

// stored waits for a store, and reports whether its grant was still valid.
func (c *client) stored(call *clientdriver.Call) bool {
	r, _ := c.result(call)
	return r.OK
}

// requireValue checks the value that a client loads, and which grant stored it.
func (c *client) requireValue(name, value string, by *clientdriver.Grant) {
	r := c.ask(clientdriver.Request{Op: "load", Name: c.t.prefix + name})
	c.t.require(r.Value == value, "the client loaded %q instead of %q", r.Value, value)
	c.t.require(value == "" || r.OK && r.Token == fmt.Sprint(by.Tokens[0]),
		"the loaded value lacks ok, or the token of the grant that stored it")
	if c.t.fake == nil {
		stored := c.t.inspect(name).Stored.Value
		c.t.require(stored == value, "the cluster has the value %q instead of %q", stored, value)
	}
}

func storedValues(t *trial) {
	const text = "line\n\"锁🔒\""
	writer, reader := t.client(), t.client()
	store := func(g *clientdriver.Grant, value string) {
		t.require(writer.stored(writer.store(g, value)), "the valid grant %d could not store a value", g.ID)
		reader.requireValue("a", value, g)
	}
	reader.requireValue("a", "", nil)
	first := writer.acquire("a")
	store(first, text)
	writer.release(first)
	reader.requireValue("a", text, first)

	second := writer.acquire("a")
	store(second, "")
	store(second, "last")
	t.forceRelease("a")
	t.require(!writer.stored(writer.store(second, "late")), "the store of a revoked grant reports success")
	writer.requireValue("a", "last", second)
}

func valuesOrder(t *trial) {
	c := t.client()
	g := c.acquire("a")
	delayed, forward := c.delay("store", true)
	first := c.store(g, "first")
	t.await(delayed.sprung, "the store")
	second := c.store(g, "second")
	t.sleep(lateTimeout) // for the second store to overtake, if the client lets it
	c.net.heal()
	forward()
	t.require(c.stored(first) && c.stored(second), "the valid grant %d could not store a value", g.ID)
	c.requireValue("a", "second", g)
}

// valuesLost keeps a grant in the cluster after its lease has expired, so a store would succeed.
func valuesLost(t *trial) {
	c := t.client(func(n *network) {
		n.intercept(func(m *message) bool { return lengthenSession(m) && m.Op != "release" })
	})
	g := c.acquire("a")
	c.net.setAll(hung)
	t.sleep(t.ttl)
	call := c.store(g, "late")
	c.net.setAll(up)
	t.require(!c.stored(call) && t.inspect("a").Stored.Value == "", "the expired grant %d stored a value", g.ID)
}
