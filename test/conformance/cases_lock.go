package conformance

import (
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

func lockCases() []testCase {
	return []testCase{
		{name: "exclusion", run: exclusion, fake: true,
			rule: "Requests: a lock has one holder, even within one client, and a try does not wait"},
		{name: "tokens", run: tokens, fake: true,
			rule: "Requests: a grant has the cluster's token, which is higher than all earlier ones"},
		{name: "timeout", run: timeout, fake: true,
			rule: "Requests: an acquire waits for wait_ms, and then leaves the queue"},
		{name: "fifo", run: fifo, fake: true,
			rule: "Responses: a queued acquire keeps its position until its done event"},
		{name: "shared", run: shared, needs: []string{"shared"}, fake: true,
			rule: "Requests: shared holders admit each other, and exclude a writer"},
		{name: "semaphore", run: semaphore, needs: []string{"permits"}, fake: true,
			rule: "Requests: a semaphore's holders have at most limit permits"},
		{name: "all-or-nothing", run: allOrNothing, needs: []string{"all"}, fake: true,
			rule: "Requests: the locks of one acquire are granted together or not at all, with a token for each"},
		{name: "names", run: names, fake: true,
			rule: "Requests: a name is any 1 to 512 bytes of UTF-8 without NUL"},
		{name: "invalid-names", run: invalidNames, fake: true,
			rule: "Responses: invalid fails one request, and leaves the session intact"},
		{name: "inspect", run: inspect, needs: []string{"inspect"}, fake: true,
			rule: "Requests: inspect reports the cluster's state, not the client's"},
		{name: "election", run: election, needs: []string{"election"}, fake: true,
			rule: "Requests: a leader holds the lock with its candidate as the owner"},
		{name: "deadlock", run: deadlock, needs: []string{"within"}, fake: true,
			rule: "Requests: with within, the acquire that completes a cycle fails with deadlock"},
	}
}

func exclusion(t *trial) {
	c := t.client()
	g := c.granted(c.try("a"))
	t.require(c.valid(g), "a new grant is not valid")
	t.require(t.rivalTries("a") == nil, "TWO HOLDERS: the rival got a lock that the client holds")
	c.refused(c.try("a"))
	c.release(g)
	t.require(!c.valid(g), "grant %d passed a check after its release", g.ID)
	t.rivalAcquires("a")
	c.refused(c.try("a"))
	t.require(!closed(g.Lost), "a release was notified as a loss")
	t.awaitLock("a", 1, 0)
}

// requireToken checks that a grant's i-th token is the token of the lock's only holder. A fake
// lists no holders, so it only has to count one.
func (t *trial) requireToken(g *clientdriver.Grant, i int, name string) {
	info := t.inspect(name)
	t.require(info.HolderCount == 1 && i < len(g.Tokens),
		"grant %d has the tokens %v, and %q has %d holders", g.ID, g.Tokens, name, info.HolderCount)
	t.require(t.fake != nil || uint64(info.Holders[0].Token) == uint64(g.Tokens[i]),
		"grant %d has the tokens %v, but the cluster's holders of %q are %+v", g.ID, g.Tokens, name, info.Holders)
}

func tokens(t *trial) {
	c := t.client()
	var last clientdriver.Token
	for range 3 {
		earlier := t.rivalAcquires("a")
		t.require(earlier.Token > last, "the rival's token %d follows %d", earlier.Token, last)
		t.rivalReleases(earlier)
		g := c.acquire("a")
		t.requireToken(g, 0, "a")
		t.require(g.Tokens[0] > earlier.Token, "token %d follows %d", g.Tokens[0], earlier.Token)
		last = g.Tokens[0]
		c.release(g)
	}
}

func timeout(t *trial) {
	const wait = 400 * time.Millisecond
	c := t.client()
	blocker := t.rivalAcquires("a")
	began := time.Now()
	c.refused(c.begin(request(wait.Milliseconds(), "a")))
	t.require(time.Since(began) > wait/2, "an acquire that was to wait for %v gave up after %v", wait, time.Since(began))
	t.awaitLock("a", 1, 0)
	t.rivalReleases(blocker)
	t.awaitLock("a", 0, 0)
}

func fifo(t *trial) {
	c := t.client()
	blocker := t.rivalAcquires("a")
	first := c.wait("a")
	t.awaitLock("a", 1, 1)
	second := t.rivalWaits("a")
	t.awaitLock("a", 1, 2)
	third := c.begin(request(longTTL.Milliseconds(), "a"))
	t.awaitLock("a", 1, 3)

	// A waiter that is between two connections is skipped after a second.
	inOrder := func(next, later <-chan struct{}) {
		t.poll("the next waiter to get the lock", func() bool { return closed(next) || closed(later) })
		t.expect(!closed(later), "a later waiter was served first")
	}
	t.rivalReleases(blocker)
	inOrder(first.Done(), second.Done())
	c.release(c.granted(first))
	inOrder(second.Done(), third.Done())
	t.rivalReleases(t.rivalGets(second))
	c.granted(third)
}

func shared(t *trial) {
	c := t.client()
	read := clientdriver.Request{Locks: []clientdriver.Lock{{Name: "a", Mode: "shared"}}}
	readers := []*clientdriver.Grant{c.granted(c.begin(read)), c.granted(c.begin(read))}
	c.refused(c.try("a"))
	writer := t.rivalWaits("a")
	t.awaitLock("a", 2, 1)
	c.release(readers[0])
	t.awaitLock("a", 1, 1)
	c.release(readers[1])
	t.rivalGets(writer)
	c.refused(c.begin(read))
}

func semaphore(t *trial) {
	c := t.client()
	take := func(permits int, waitMillis int64) *clientdriver.Call {
		return c.begin(clientdriver.Request{
			Locks: []clientdriver.Lock{{Name: "a", Mode: "permits", Permits: permits, Limit: 3}}, WaitMillis: waitMillis,
		})
	}
	two := c.granted(take(2, 0))
	c.refused(take(2, 0))
	c.granted(take(1, 0))
	waiting := take(2, clientdriver.Forever)
	t.awaitLock("a", 2, 1)
	c.release(two)
	c.granted(waiting)
	c.refused(take(1, 0))
	if t.fake == nil {
		info := t.inspect("a")
		t.require(info.Limit == 3 && len(info.Holders) == 2 && info.Holders[0].Permits+info.Holders[1].Permits == 3,
			"the cluster has %+v", info)
	}
}

func allOrNothing(t *trial) {
	c := t.client()
	all := []string{"c", "a", "b"}
	blocker := t.rivalAcquires("b")
	c.refused(c.begin(request(0, all...)))
	call := c.begin(request(clientdriver.Forever, all...))
	t.awaitLock("b", 1, 1)
	t.require(t.inspect("a").HolderCount+t.inspect("c").HolderCount == 0, "the client holds some locks while it waits")
	t.rivalReleases(blocker)
	g := c.granted(call)
	for i, name := range all {
		t.requireToken(g, i, name)
	}
	c.release(g)
	for _, name := range all {
		t.awaitLock(name, 0, 0)
	}
}

func names(t *trial) {
	c := t.client()
	for _, name := range []string{
		"a/b", "a%2Fb", "100%", "../a", "a//", " two words ", `"quoted" \ 'too'`, "a?b#c&d+e", "line\nbreak\u2028",
		"caf\u00e9", "cafe\u0301", "锁🔒", strings.Repeat("n", api.NameSizeMax-len(t.prefix)),
	} {
		t.requireToken(c.granted(c.try(name)), 0, name)
	}
}

func invalidNames(t *trial) {
	c := t.client()
	g := c.acquire("a")
	for _, name := range []string{
		"", t.prefix + "a\x00b", t.prefix + strings.Repeat("n", api.NameSizeMax+1-len(t.prefix)),
		t.prefix + strings.Repeat("é", api.NameSizeMax/2), // too many bytes, but not too many characters
	} {
		request := clientdriver.Request{Op: "acquire", Locks: []clientdriver.Lock{{Name: name}}}
		_, code := c.result(c.send(request), "invalid")
		t.require(code != "", "the name %.40q, of %d bytes, caused no error", name, len(name))
	}
	t.require(c.valid(g), "an invalid request ended grant %d", g.ID)
	c.release(g)
}

func inspect(t *trial) {
	const name = "a/b %2F"
	c := t.client()
	locked := func() bool { return c.ask(clientdriver.Request{Op: "inspect", Name: t.prefix + name}).OK }
	t.require(!locked(), "a lock that was never used is reported as held")
	g := t.rivalAcquires(name)
	t.require(locked(), "the rival's lock is reported as free")
	t.rivalReleases(g)
	t.require(!locked(), "a released lock is reported as held")
}

func election(t *trial) {
	first, second := t.client(), t.client()
	leader := func() string { return second.ask(clientdriver.Request{Op: "leader", Name: t.prefix + "a"}).Candidate }
	t.require(leader() == "", "an election without candidates has a leader")
	g := first.granted(first.begin(campaign("a", "one")))
	next := second.begin(campaign("a", "two"))
	t.awaitLock("a", 1, 1)
	t.require(leader() == "one", `the leader is not reported as "one"`)
	isOne := func(h lockapi.Holder) bool { return h.Owner == "one" }
	t.require(t.fake != nil || slices.ContainsFunc(t.inspect("a").Holders, isOne),
		"the Go client does not see the candidate")
	first.release(g)
	second.granted(next)
	t.require(leader() == "two", `the leader is not reported as "two"`)
}

func deadlock(t *trial) {
	one, two := t.client(), t.client()
	a, b := one.acquire("a"), two.acquire("b")
	waiting := one.begin(nested(a, "b"))
	t.awaitLock("b", 1, 1)
	_, code := two.result(two.begin(nested(b, "a")), "deadlock")
	t.require(code != "", "the acquire that completed the cycle returned without an error")
	two.release(b)
	one.granted(waiting)
}
