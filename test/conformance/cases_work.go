package conformance

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// workCases check that a client frees no lock under its own running work, but does afterwards.
// They read no messages, so they apply to a gRPC client too.
func workCases() []testCase {
	const ttl = 2 * time.Second
	needs := func(more ...string) []string { return append(more, "work") }
	return []testCase{
		{name: "work-close", run: workClose, needs: needs(), fake: true,
			rule: "Work: closing tells all work to stop, waits for a limited time, and releases nothing while any runs"},
		{name: "work-close-inside", run: workCloseInside, needs: needs(), fake: true,
			rule: "Work: closing does not wait for its own caller, and the session ends when that has returned"},
		{name: "work-lease", run: workLease, needs: needs(), ttl: ttl, ownNode: true,
			rule: "Work: the end of a lease tells the work to stop, but the client keeps the lock until the work returns"},
		{name: "work-max-hold", run: workMaxHold, needs: needs("max_hold"), ttl: time.Second, ownNode: true, fake: true,
			rule: "Work: only the service ends a max hold under running work"},
		{name: "work-election", run: workElection, needs: needs("election"), ttl: ttl, ownNode: true,
			rule: "Work: no term begins until the work of an expired one returns, not even the same candidate's"},
		{name: "job-result-first", run: jobResultFirst, needs: []string{"jobs"}, ttl: ttl, ownNode: true,
			rule: "Work: the release of an expired grant has the run's result, so the slot is never due in between"},
	}
}

// gracePeriod is how long a leader has to stop once it was told to, with a TTL of up to 10 s.
const gracePeriod = 30 * time.Second

// graceCases take the longest, so they start first.
func graceCases() []testCase {
	return append(slices.Concat(contractCases("silence-"), contractCases("grace-")), testCase{
		name: "grace-period", run: gracePeriodEnds, needs: []string{"election", "lost"}, ttl: time.Second, ownNode: true,
		rule: "Work: the client resigns for a leader that was told to stop after the grace period, and frees no other lock",
	})
}

// beginWork sends an acquire whose function runs until the grant is released.
func (c *client) beginWork(r clientdriver.Request) *clientdriver.Call {
	r.Work = true
	return c.begin(r)
}

func (c *client) work(name string) *clientdriver.Grant {
	return c.granted(c.beginWork(request(clientdriver.Forever, name)))
}

func (c *client) awaitStop(g *clientdriver.Grant) {
	c.t.await(g.Stop, fmt.Sprintf("the work of grant %d to be told to stop", g.ID))
}

// requireKept checks that locks are held. The service must have had no reason to free them.
func (t *trial) requireKept(names ...string) {
	for _, name := range names {
		t.require(t.inspect(name).HolderCount == 1, "FREED UNDER WORK: the client gave up %q while its work ran", name)
	}
}

// expire begins an outage, and waits until the client has lost the grant of a lock.
//
// The client is another process with a real clock, so a stall of the host can end its short lease
// before the outage. A correct client must then notify the loss, and a grant has only one
// notification. Such an attempt has no evidence about the outage, so the case is repeated with
// twice the TTL. A client that always notifies too early fails every attempt.
func (c *client) expire(g *clientdriver.Grant, name string) {
	c.beginOutage()
	c.t.expect(!closed(g.Lost), "grant %d was lost before the outage", g.ID)
	c.t.expect(c.t.inspect(name).HolderCount == 1, "grant %d ended without any fault", g.ID)
	c.awaitLoss(g)
}

func workLease(t *trial) {
	c := t.client()
	g := c.work("a")
	c.expire(g, "a")
	c.awaitStop(g)
	c.endOutage()
	t.requireKept("a")
	c.awaitRevival(g)

	t.setRate(1)
	t.sleep(t.ttl * 3 / 2) // longer than the session lasts without renewals
	t.expect(t.inspect("a").HolderCount == 1, "the client did not keep its lock for as long as its work ran")

	c.beginOutage()
	t.poll("the lease to run out again", func() bool { return !c.valid(g) })
	c.requireUnusable(g, "a")
	c.releaseLost(g)
	c.net.heal()
	t.awaitLock("a", 0, 0)
}

// requireUnusable checks that every use of an interrupted grant fails.
func (c *client) requireUnusable(g *clientdriver.Grant, name string) {
	t := c.t
	if t.declares("values") {
		t.require(!c.stored(c.store(g, "late")), "the expired grant %d stored a value", g.ID)
	}
	if t.declares("within") {
		_, code := c.result(c.begin(nested(g, name)), "lost")
		t.require(code != "", "work that acquires its own lost lock got no error")
	}
}

// workMaxHold stops machine time, so that the client's margin lasts for as long as the case needs.
// The session's long TTL keeps renewals from telling the client so.
func workMaxHold(t *trial) {
	c := t.client(func(n *network) { n.ttl = longTTL })
	if t.fake == nil {
		t.setRate(0)
	}
	prompt := c.granted(c.beginWork(t.withMaxHold("prompt")))
	stuck := c.granted(c.beginWork(t.withMaxHold("stuck")))
	for _, g := range []*clientdriver.Grant{prompt, stuck} {
		c.awaitStop(g)
		c.awaitLoss(g)
	}
	longer := clientdriver.Request{Op: "extend", Grant: stuck.ID, MaxHoldMillis: longTTL.Milliseconds()}
	t.require(!c.ask(longer).OK, "the expired grant %d was extended", stuck.ID)
	if t.fake == nil {
		t.sleep(overtakeTime)
		t.requireKept("prompt", "stuck")
	}
	c.releaseLost(prompt)
	t.awaitLock("prompt", 0, 0)

	if t.fake == nil {
		t.setRate(1)
	}
	t.awaitLock("stuck", 0, 0)
	c.releaseLost(stuck)
	c.granted(c.try("stuck"))
}

func workElection(t *trial) {
	c := t.client()
	first := c.granted(c.beginWork(campaign("a", "one")))
	c.expire(first, "a")
	c.awaitStop(first)
	c.endOutage()
	t.requireKept("a")
	c.requireNotRevived(first)

	again := c.beginWork(campaign("a", "one"))
	t.sleep(overtakeTime)
	t.require(!closed(again.Done()), "campaign %d did not wait for the work of the candidate's last term", again.ID)
	t.requireToken(first, 0, "a")
	c.releaseLost(first)
	second := c.granted(again)
	t.require(second.Tokens[0] > first.Tokens[0], "the new term has the token of the expired one")
	c.release(second)
	t.awaitLock("a", 0, 0)
}

// jobResultFirst lets one run succeed during an outage, and another after one.
func jobResultFirst(t *trial) {
	c := t.client()
	during, after := t.job("during"), t.job("after")
	g := c.started(c.tick(during))
	c.expire(g, jobLock)
	finishing := c.send(clientdriver.Request{Op: "release", Grant: g.ID})
	t.sleep(t.ttl * 3 / 2) // the result must outlast its caller's wait
	c.endOutage()
	c.result(finishing, "unavailable")
	c.requireResultFirst(during)

	g = c.started(c.tick(after))
	c.expire(g, jobLock)
	c.endOutage()
	t.requireKept(jobLock)
	c.requireNotRevived(g)
	c.releaseLost(g)
	c.requireResultFirst(after)
}

func (c *client) requireResultFirst(j clientdriver.Job) {
	c.t.awaitLock(jobLock, 0, 0)
	c.t.require(!c.t.node.sawUnsuccessfulRun(),
		"RUNS TWICE: the lock was free before the run's success was recorded, so a standby could repeat the slot")
	c.t.requireRuns(j, job.OK)
	c.requireNotDue(j, "its slot has succeeded")
}

// requireNotRevived gives the client time to revive a grant that must stay lost.
func (c *client) requireNotRevived(g *clientdriver.Grant) {
	c.t.sleep(c.t.ttl / 2)
	c.t.require(!c.valid(g), "grant %d became valid again when the cluster responded", g.ID)
}

// gracePeriodEnds has a program that is notified of its losses, but never releases.
func gracePeriodEnds(t *trial) {
	c := t.client()
	earliest := time.Now().Add(gracePeriod)
	plain, term := c.acquire("plain"), c.granted(c.begin(campaign("term", "one")))
	c.expire(plain, "plain")
	t.expect(t.inspect("term").HolderCount == 1, "grant %d ended without any fault", term.ID)
	c.awaitLoss(term)
	c.endOutage()
	latest := time.Now().Add(gracePeriod + cmp.Or(t.suite.patience, patience))
	for t.inspect("term").HolderCount > 0 {
		t.require(time.Now().Before(latest), "STUCK: the client keeps a lost leadership after the grace period")
		t.sleep(overtakeTime)
	}
	t.require(time.Now().After(earliest), "the client resigned within the grace period")
	t.sleep(t.ttl)
	t.requireKept("plain")
}

func workClose(t *trial) {
	c := t.client()
	t.rivalAcquires("awaited")
	c.acquire("plain")
	slowest := request(clientdriver.Forever, "last")
	if t.declares("election") {
		slowest.Candidate = "one"
	}
	first, last := c.work("first"), c.granted(c.beginWork(slowest))
	waiting := c.wait("awaited")
	t.awaitLock("awaited", 1, 1)

	closing := c.send(clientdriver.Request{Op: "close"})
	c.requireClosed(waiting)
	c.requireClosed(c.try("later"))
	t.awaitLock("awaited", 1, 0)
	t.sleep(overtakeTime)
	t.requireKept("first", "last", "plain")
	t.expect(!closed(closing.Done()), "closing did not wait for the work")
	c.awaitStop(first)
	c.awaitStop(last)
	c.requireUsable(first)
	c.release(first)
	t.awaitLock("first", 0, 0)

	t.await(closing.Done(), "closing to give up on work that does not stop")
	t.sleep(overtakeTime)
	t.requireKept("last", "plain")
	c.release(last)
	t.awaitLock("last", 0, 0)
	t.awaitLock("plain", 0, 0)
	t.require(!closed(first.Lost) && !closed(last.Lost), "closing was notified as a loss")
}

// requireUsable checks that work can still do what it might need to finish.
func (c *client) requireUsable(g *clientdriver.Grant) {
	if c.t.declares("values") {
		c.t.require(c.stored(c.store(g, "checkpoint")), "the work of grant %d could not store a value", g.ID)
	}
	if c.t.declares("within") {
		c.release(c.granted(c.begin(nested(g, "nested"))))
	}
}

func workCloseInside(t *trial) {
	c := t.client()
	c.acquire("plain")
	g := c.work("a")
	closing := c.send(clientdriver.Request{Op: "close", Grant: g.ID})
	t.expect(t.endsWithin(closing, usualTimeout/2), "closing waits for its own caller")
	t.sleep(overtakeTime)
	t.requireKept("a", "plain")
	c.awaitStop(g)
	c.requireClosed(c.try("later"))
	c.release(g)
	t.awaitLock("a", 0, 0)
	t.awaitLock("plain", 0, 0)
}
