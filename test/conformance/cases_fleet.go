package conformance

import (
	"encoding/json"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const (
	fleetName = "billing"
	noFleet   = ""
	// searchTime is long enough for a client to dial every address twice.
	searchTime = 3 * time.Second
)

// fleetCases check what a client does when its fleet restarts as a new cluster.
func fleetCases() []testCase {
	const ttl = time.Second
	needs := func(more ...string) []string { return append(more, "fleet") }
	return []testCase{
		{name: "fleet-ending", run: fleetEnding, needs: needs("work"),
			rule: "Work: the loss that precedes a cluster's end stops the work, and the release follows when it has returned"},
		{name: "fleet-ending-first", run: fleetEndingFirst, needs: needs(),
			rule: "Work: a grant that such a loss has overtaken is released, and never delivered"},
		{name: "fleet-restart", run: fleetRestart, needs: needs(), ttl: ttl,
			rule: "A new fleet: the client joins it, and its acquires continue there"},
		{name: "fleet-jobs", run: fleetJobs, needs: needs("jobs"), ttl: ttl,
			rule: "A new fleet: the client declares its jobs again"},
		{name: "fleet-tick", run: fleetTick, needs: needs("jobs"), ttl: ttl,
			rule: "A new fleet: predates is an error for a tick that has waited across the move"},
		{name: "fleet-name", run: fleetBehindAName, needs: needs("hosts"), ttl: ttl,
			rule: "A new fleet: no address of a name may lead to another cluster"},
		{name: "fleet-endpoints", run: fleetEndpoints, needs: needs(), ttl: ttl,
			rule: "A new fleet: an endpoint in the old cluster keeps the client out, and a dead one does not"},
		{name: "fleet-silent", run: fleetSilent, needs: needs(), ttl: ttl,
			rule: "A new fleet: an endpoint that never responds only delays the client"},
		{name: "fleet-unresolved", run: fleetUnresolved, needs: needs("hosts"), ttl: ttl,
			rule: "A new fleet: a name that does not resolve does not keep the client out"},
		{name: "fleet-learned", run: fleetLearned, needs: needs(), ttl: ttl,
			rule: "A new fleet: a learned address can keep the client out, but never counts in favor"},
		{name: "fleet-lease", run: fleetLease, needs: needs(),
			rule: "A new fleet: a client with a valid lease stays"},
		{name: "fleet-retained", run: fleetRetained, needs: needs(), ttl: ttl,
			rule: "A new fleet: a client with a retained grant stays until that is released"},
		{name: "fleet-nested", run: fleetNested, needs: needs(), ttl: ttl,
			rule: "A new fleet: a retained grant keeps the client out for a grace period, and no longer"},
		{name: "fleet-refused", run: fleetRefused, needs: needs(), ttl: ttl,
			rule: "A new fleet: both clusters must be fleets of one name, and the client must have no configured cluster"},
	}
}

// routed makes the endpoints lead to these nodes, or all to one, and breaks their connections.
func routed(nodes ...*ownNode) func(*network) {
	return func(n *network) {
		n.reroute(nodes...)
		n.setAll(up)
	}
}

// reroute is routed, but leaves the endpoints dead.
func (n *network) reroute(nodes ...*ownNode) {
	n.setAll(dead)
	n.setRoutes(nodes...)
}

// setRoutes affects only new connections.
func (n *network) setRoutes(nodes ...*ownNode) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for i := range n.routes {
		n.routes[i] = nodes[i%len(nodes)].address
	}
}

// do runs a command that must succeed on a node.
func (t *trial) do(n *ownNode, c api.Command) api.Result {
	if !c.Op.BySession() {
		c.Nonce = backend.NewNonce()
	}
	r, err := n.Do(t.ctx, c)
	t.must(err)
	t.must(backend.ErrorOf(r))
	return r
}

// awaitCounts waits until a node has that many held locks and waiters.
func (t *trial) awaitCounts(n *ownNode, held, waiting int) {
	t.poll("the locks and waiters of cluster "+n.cluster, func() bool {
		_, locks, waits := n.sizes()
		return locks == held && waits == waiting
	})
}

// requireUnused checks that no client opens a session on these nodes, even after its lease.
func (t *trial) requireUnused(why string, nodes ...*ownNode) {
	if t.ttl < longTTL {
		t.sleep(t.ttl)
	}
	t.sleep(searchTime)
	for _, n := range nodes {
		sessions, _, _ := n.sizes()
		t.require(sessions == 0, "TWO CLUSTERS: the client joined %s, although %s", n.cluster, why)
	}
}

// requireGrantedBy waits for an acquire that must be a node's only grant.
func (c *client) requireGrantedBy(n *ownNode, call *clientdriver.Call) *clientdriver.Grant {
	g := c.granted(call)
	_, held, _ := n.sizes()
	c.t.require(held == 1, "the client's grant is not from cluster %s", n.cluster)
	return g
}

// fleetClient returns a client that has used a node, and holds nothing.
func (t *trial) fleetClient(n *ownNode, prepare ...func(*network)) *client {
	c := t.client(append(prepare, routed(n))...)
	c.release(c.acquire("first"))
	return c
}

func fleetEnding(t *trial) {
	node := t.serveCluster("old", fleetName)
	c := t.client(routed(node))
	work, plain := c.work("work"), c.acquire("plain")
	t.do(node, api.Command{Op: api.OpWindDown})
	c.awaitStop(work)
	c.awaitLoss(work)
	c.awaitLoss(plain)
	t.sleep(overtakeTime)
	_, held, _ := node.sizes()
	t.require(held == 2, "FREED UNDER WORK: the client let the cluster end while its work ran")
	c.releaseLost(work)
	c.releaseLost(plain)
	t.awaitCounts(node, 0, 0)
}

func fleetEndingFirst(t *trial) {
	node := t.serveCluster("old", fleetName)
	c := t.fleetClient(node)
	node.windDownAtGrant.Store(true)
	_, code := c.result(c.wait("a"), "lost")
	t.expect(code != "", "the client delivered a grant after its loss")
	t.awaitCounts(node, 0, 0)
}

func fleetRestart(t *trial) {
	old, next := t.serveCluster("old", fleetName), t.serveCluster("new", fleetName)
	holder := t.do(old, api.Command{Op: api.OpOpen, Secret: api.Secret{1}, TTL: api.Hour}).Session
	t.do(old, api.Command{Op: api.OpAcquire, Session: holder, Seq: 1, Specs: []api.LockSpec{
		{Name: t.prefix + "queued", Kind: api.KindLock, Mode: api.Exclusive},
	}})
	c := t.fleetClient(old)
	queued := c.wait("queued")
	t.awaitCounts(old, 1, 1)
	t.do(old, api.Command{Op: api.OpWindDown})
	withheld := c.wait("withheld")
	t.sleep(overtakeTime)
	routed(next)(c.net)
	first, second := c.granted(queued), c.granted(withheld)
	t.awaitCounts(next, 2, 0)

	c.release(first)
	c.release(second)
	third := t.serveCluster("third", fleetName)
	c.net.setRoutes(third)
	c.net.silence() // the host has vanished, and has closed nothing
	c.requireGrantedBy(third, c.wait("a"))
}

func fleetJobs(t *trial) {
	c, j := t.fleetClient(t.serveCluster("old", fleetName)), t.job("idle")
	var declared atomic.Bool
	c.net.intercept(func(m *message) bool {
		var sent struct {
			Name string `json:"name"`
		}
		if m.isRequest && m.Op == "declare" && json.Unmarshal(m.fields()["job"], &sent) == nil && sent.Name == j.Name {
			declared.Store(true)
		}
		return true
	})
	c.release(c.started(c.tick(j)))
	t.poll("the job's declaration", declared.Load)
	for _, cluster := range []string{"new", "third"} {
		t.sleep(overtakeTime) // a declaration without a response would be sent again anyway
		next := t.serveCluster(cluster, fleetName)
		declared.Store(false)
		routed(next)(c.net)
		c.release(c.requireGrantedBy(next, c.wait("a")))
		t.poll("the job's declaration in cluster "+cluster, declared.Load)
	}
}

func fleetTick(t *trial) {
	old, next := t.serveCluster("old", fleetName), t.serveCluster("new", fleetName)
	c, j := t.fleetClient(old), t.job("report")
	j.WindowMillis = time.Minute.Milliseconds() // it has ended, so the slot predates a new job
	var isSent, hasRestarted atomic.Bool
	c.net.intercept(func(m *message) bool {
		if m.isRequest && m.Op == "acquire" && !hasRestarted.Load() {
			isSent.Store(true)
			return false
		}
		return true
	})
	call := c.tick(j)
	t.poll("the tick", isSent.Load)
	c.net.reroute(next)
	hasRestarted.Store(true)
	c.net.setAll(up)
	c.requireSkipped(call, "the new cluster cannot know whether its slot has succeeded")
	c.requireNotDue(j, "it began in the new cluster")
}

func fleetBehindAName(t *trial) {
	old, next := t.serveCluster("old", fleetName), t.serveCluster("new", fleetName)
	rival := t.serveCluster("rival", fleetName)
	c := t.fleetClient(old)
	routed(next, next, rival)(c.net)
	call := c.wait("a")
	t.requireUnused("its name leads to two clusters", next, rival)
	c.net.set(2, dead)
	c.requireGrantedBy(next, call)
}

func fleetEndpoints(t *trial) {
	old, next := t.serveCluster("old", fleetName), t.serveCluster("new", fleetName)
	c := t.fleetClient(old)

	// The client's own outage ends sooner for the new cluster than for the old one.
	c.net.reroute(next, next, old)
	t.sleep(t.ttl)
	c.net.set(0, up)
	before := c.net.proxies[0].Accepted()
	call := c.wait("a")
	t.poll("a dial of the new cluster", func() bool { return c.net.proxies[0].Accepted() > before })
	t.sleep(searchTime / 2)
	c.net.set(2, up)
	c.release(c.requireGrantedBy(old, call))

	c.net.set(2, dead)
	c.requireGrantedBy(next, c.wait("b"))
}

func fleetSilent(t *trial) {
	old, next := t.serveCluster("old", fleetName), t.serveCluster("new", fleetName)
	c := t.fleetClient(old)
	c.net.reroute(next)
	states(up, up, hung)(c.net)
	c.requireGrantedBy(next, c.wait("a"))
}

// fleetUnresolved has one client whose lookups fail, and one whose first lookup never ends.
func fleetUnresolved(t *trial) {
	for _, delay := range []time.Duration{0, time.Hour} {
		old, next := t.serveCluster("old", fleetName), t.serveCluster("new", fleetName)
		c := t.fleetClient(old, withResolver(resolving(delay)), func(n *network) {
			n.addresses = append(n.addresses, n.proxies[1].Address())
		})
		routed(next)(c.net)
		c.requireGrantedBy(next, c.wait("a"))
	}
}

func fleetLearned(t *trial) {
	old, next := t.serveCluster("old", fleetName), t.serveCluster("new", fleetName)
	c := t.fleetClient(old, knowsOnlyFirst(0, 1, 2))
	c.net.reroute(next)
	states(dead, up, dead)(c.net)
	call := c.wait("a")
	t.requireUnused("only a learned address led there", next)

	// The old cluster returns, but is slower than the endpoint.
	c.net.reroute(next, next, old)
	c.net.disguise(func(i int, d *disguise) { d.delay = time.Duration(i/2) * time.Second })
	states(up, up, up)(c.net)
	c.release(c.requireGrantedBy(old, call))

	routed(next, t.serveCluster("stranger", "shipping"), next)(c.net)
	c.requireGrantedBy(next, c.wait("b"))
}

func fleetLease(t *trial) {
	old, next := t.serveCluster("old", fleetName), t.serveCluster("new", fleetName)
	c := t.client(routed(old))
	g := c.acquire("a")
	routed(next)(c.net)
	c.wait("b")
	t.requireUnused("its lease was valid", next)
	routed(old)(c.net)
	t.awaitCounts(old, 2, 0)
	c.release(g)
}

func fleetRetained(t *trial) {
	old, next := t.serveCluster("old", fleetName), t.serveCluster("new", fleetName)
	c := t.client(routed(old))
	g := c.acquire("a")
	routed(next)(c.net)
	c.awaitLoss(g)
	call := c.wait("b")
	t.requireUnused("its program had not released a lost grant", next)
	c.releaseLost(g)
	c.requireGrantedBy(next, call)
}

// fleetNested is a program that waits for b while it holds a, so it cannot release a.
func fleetNested(t *trial) {
	old, next := t.serveCluster("old", fleetName), t.serveCluster("new", fleetName)
	c := t.client(routed(old))
	earliest := time.Now().Add(gracePeriod)
	c.acquire("a")
	routed(next)(c.net)
	call := c.wait("b")
	t.sleep(time.Until(earliest) - searchTime)
	sessions, _, _ := next.sizes()
	t.require(sessions == 0 || time.Now().After(earliest), "the client left its lost grant within the grace period")
	c.requireGrantedBy(next, call)
}

func fleetRefused(t *trial) {
	var others []*ownNode
	restart := func(from, to *ownNode, prepare ...func(*network)) {
		c := t.fleetClient(from, prepare...)
		routed(to)(c.net)
		c.wait("a")
		others = append(others, to)
	}
	fleet := t.serveCluster("old", fleetName)
	restart(fleet, t.serveCluster("another-fleet", "shipping"))
	restart(fleet, t.serveCluster("no-fleet", noFleet))
	restart(t.serveCluster("fixed", noFleet), t.serveCluster("fixed-again", noFleet))
	restart(fleet, t.serveCluster("not-configured", fleetName), func(n *network) { n.cluster = fleet.cluster })
	t.requireUnused("it must keep to its cluster", others...)
}
