package conformance

import (
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// overtakeTime is how long a request gets to overtake a withheld release. On a slow machine, a case
// can thus miss a bug, but cannot fail a correct client.
const overtakeTime = 300 * time.Millisecond

func backgroundCases() []testCase {
	const rule = "Background releases: "
	needs := func(more ...string) []string { return append(more, "background_release") }
	return []testCase{
		{name: "background-try", run: backgroundTry, needs: needs(),
			rule: rule + "a release returns before its response, and a try of that lock waits for it"},
		{name: "background-read", run: backgroundRead, needs: needs("inspect"),
			rule: rule + "a read waits for the pending release of its lock"},
		{name: "background-kind", run: backgroundKind, needs: needs("permits"),
			rule: rule + "an acquire of another kind waits for the pending release of its name"},
		{name: "background-close", run: backgroundClose, needs: needs(), rule: rule + "closing waits for pending releases"},
		{name: "background-lost", run: backgroundLost, needs: needs(), ttl: time.Second,
			rule: rule + "a release reports an expired lease, but does not wait to learn of a forced release"},
		{name: "background-job", run: backgroundJob, needs: needs("jobs"),
			rule: rule + "a job waits until its result is recorded"},
	}
}

// inBackground turns on a client's background releases.
func inBackground(n *network) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.background = true
}

// withholdReleases keeps all releases from the cluster until deliver is called.
func (n *network) withholdReleases() (first *trap, deliver func()) {
	first = newTrap()
	var mu sync.Mutex // guards withheld and due
	var withheld []*message
	due := false
	n.intercept(func(m *message) bool {
		mu.Lock()
		defer mu.Unlock()
		if m.Op != "release" || due {
			return true
		}
		first.catch(m)
		withheld = append(withheld, m)
		return false
	})
	return first, func() {
		mu.Lock()
		due = true
		all := slices.Clone(withheld)
		mu.Unlock()
		for _, m := range all {
			m.forward() // if its connection has ended, the client sends it again
		}
	}
}

// afterRelease makes a call while the release of the lock "a" is pending, and returns its response.
func afterRelease(t *trial, call func(*client) *clientdriver.Call) clientdriver.Response {
	c := t.client(inBackground)
	g := c.acquire("a")
	release, deliver := c.net.withholdReleases()
	c.release(g)
	t.require(!c.valid(g), "grant %d passed a check after its release", g.ID)
	t.await(release.sprung, "the release")
	return c.requireWaits(call(c), deliver)
}

// requireWaits checks that a call returns only after deliver, and returns its response.
func (c *client) requireWaits(call *clientdriver.Call, deliver func()) clientdriver.Response {
	c.t.sleep(overtakeTime)
	c.t.expect(!closed(call.Done()), "request %d returned while its release was pending", call.ID)
	deliver()
	r, _ := c.result(call)
	return r
}

func backgroundTry(t *trial) {
	r := afterRelease(t, func(c *client) *clientdriver.Call { return c.try("a") })
	t.require(r.OK, "a try failed because of the client's own release")
}

func backgroundRead(t *trial) {
	r := afterRelease(t, func(c *client) *clientdriver.Call {
		return c.send(clientdriver.Request{Op: "inspect", Name: t.prefix + "a"})
	})
	t.require(!r.OK, "the client finds a lock held that it has released")
}

func backgroundKind(t *trial) {
	r := afterRelease(t, func(c *client) *clientdriver.Call {
		permit := clientdriver.Lock{Name: "a", Mode: "permits", Permits: 1, Limit: 2}
		return c.begin(clientdriver.Request{Locks: []clientdriver.Lock{permit}, WaitMillis: clientdriver.Forever})
	})
	t.require(r.OK, "an acquire of a permit failed because of the client's own release")
}

func backgroundClose(t *trial) {
	afterRelease(t, func(c *client) *clientdriver.Call { return c.send(clientdriver.Request{Op: "close"}) })
	t.expect(t.inspect("a").HolderCount == 0, "the lock is still held after the client has closed")
}

func backgroundLost(t *trial) {
	c := t.client(inBackground)
	forced, expired := c.acquire("forced"), c.acquire("expired")
	c.net.setAll(hung)
	t.forceRelease("forced")
	c.release(forced)
	t.rivalAcquires("expired")
	released := c.ask(clientdriver.Request{Op: "release", Grant: expired.ID}).OK
	t.require(!released, "the release of an expired grant reports success")
}

func backgroundJob(t *trial) {
	c, j := t.client(inBackground), t.job("job")
	g := c.started(c.tick(j))
	release, deliver := c.net.withholdReleases()
	call := c.send(clientdriver.Request{Op: "release", Grant: g.ID})
	t.await(release.sprung, "the release")
	c.requireWaits(call, deliver)
	t.requireRuns(j, job.OK)
}
