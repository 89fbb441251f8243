package conformance

import (
	"regexp"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// refusalCases check that "not acquired" says who was in the way, in the same words in all clients.
func refusalCases() []testCase {
	const section = "Who is in the way: "
	needs := func(more ...string) []string { return append(more, "blocker", "note", "work") }
	return []testCase{
		{name: "blocker-holder", run: blockedByHolder, needs: needs("all"), fake: true,
			rule: section + "a try and a timeout name the holder and its reason on one line, and a set its blocked lock"},
		{name: "blocker-waiter", run: blockedByWaiter, needs: needs("shared"), fake: true,
			rule: section + "if the holders leave room, the error names the waiter that is ahead"},
		{name: "blocker-worker", run: blockedByWorker, needs: needs("detach"), fake: true,
			rule: section + "a resume names the other worker, and an acquire the detached hold"},
	}
}

// clockPattern allows for a run at midnight.
const clockPattern = `(\d+ [A-Z][a-z]+ (\d{4} )?)?\d\d:\d\d`

// requireBlocked sends an acquire as work, whose refusal is an error in every library.
func (c *client) requireBlocked(r clientdriver.Request, name, pattern string) {
	r.Work = true
	got, _ := c.result(c.begin(r))
	pattern = regexp.QuoteMeta(name) + `["']: not acquired: ` + pattern
	c.t.require(!got.OK, "the acquire succeeded, although the lock was taken")
	// A slow machine can make the node repeat its response, which then names no one.
	c.t.expect(regexp.MustCompile(pattern).MatchString(got.Message),
		"the refusal says %q, which does not match %q", got.Message, pattern)
}

func blockedByHolder(t *trial) {
	holder, c := t.client(), t.client()
	r := request(clientdriver.Forever, "b")
	r.Who, r.Why = "anna", "freeze\n\x1b[2J"
	holder.granted(holder.begin(r))
	const want = `held by .+ for anna since ` + clockPattern + ": freeze\ufffd\ufffd\\[2J"
	c.release(c.acquire("a")) // so that the waits do not include the connection
	for _, waitMillis := range []int64{0, 1000} {
		c.requireBlocked(request(waitMillis, "a", "b"), "b", want)
	}
	c.requireBlocked(request(0, "b"), "b", want)
}

func blockedByWaiter(t *trial) {
	other, c := t.client(), t.client()
	read, write := request(0, "a"), request(clientdriver.Forever, "a")
	read.Locks[0].Mode, write.Who = "shared", "bob"
	other.granted(other.begin(read))
	other.begin(write)
	t.awaitLock("a", 1, 1)
	c.requireBlocked(read, "a", `a writer is ahead in the queue: .+ for bob, waiting since `+clockPattern)
}

func blockedByWorker(t *trial) {
	other, c := t.client(), t.client()
	r := request(clientdriver.Forever, "a")
	r.Who, r.Why = "anna", "export"
	ticket := other.detach(other.granted(other.begin(r)))
	c.requireBlocked(request(0, "a"), "a",
		`held by anna since `+clockPattern+` until `+clockPattern+`: export \(detached for a worker\)`)
	other.granted(other.resume(ticket))
	c.requireBlocked(clientdriver.Request{Ticket: ticket}, "a", `held by .+ since `+clockPattern+`($|;)`)
}
