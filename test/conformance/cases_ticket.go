package conformance

import (
	"encoding/base64"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// ticketCases check how a lock passes to another process.
func ticketCases() []testCase {
	const section = "Detach and resume: "
	needs := func(more ...string) []string { return append(more, "detach", "work") }
	return []testCase{
		{name: "detach", run: detachKeepsLock, needs: needs(), fake: true,
			rule: section + "the grant ends without a loss, and the lock is never free until one worker has succeeded"},
		{name: "detach-refused", run: detachRefused, needs: needs("min_hold"), fake: true,
			rule: section + "a refusal keeps the grant"},
		{name: "detach-kinds", run: detachKinds, needs: needs("shared", "permits", "all"), fake: true,
			rule: section + "a read lock, permits and a set change hands as one ticket"},
		{name: "detach-retry", run: detachLostResponse, needs: needs(),
			rule: section + "a retried detach executes once"},
		{name: "detach-unknown", run: detachUnknown, needs: needs(),
			rule: section + "after an unknown outcome, the grant is invalid, and the client frees either result"},
		{name: "detach-expired", run: detachExpired, ttl: time.Second, needs: needs(),
			rule: section + "if its session ends before the abandon, the client frees the hold in a new one"},
		{name: "resume-failure", run: resumeFailure, needs: needs(), fake: true,
			rule: section + "a failed block and a close leave the hold, and an explicit release frees it"},
		{name: "resume-stages", run: resumeStages, needs: needs(), fake: true,
			rule: section + "each detach replaces the ticket"},
		{name: "resume-max-hold", run: resumeMaxHold, needs: needs(), fake: true,
			rule: section + "the max hold ends the ticket, but not the grant that has resumed it"},
		{name: "resume-hangs", run: resumeHangs, needs: needs("max_hold"), fake: true,
			rule: section + "the worker's own max hold leaves the lock for a redelivery"},
		{name: "resume-partition", run: resumePartition, ttl: time.Second, needs: needs(),
			rule: section + "a success frees the lock, even if its session ends first"},
		{name: "hand-off", run: handOffStages, needs: needs(), fake: true,
			rule: "Hand off: a failed enqueue frees a first ticket's lock, and leaves a later one's to the redelivery"},
		{name: "discard", run: discardTicket, needs: needs(), fake: true,
			rule: "Finish a ticket: it frees the lock, but never ends running work"},
		{name: "tickets", run: ticketsAreParsed, needs: needs(), fake: true,
			rule: section + "all clients read a ticket alike, and no error shows its key"},
	}
}

func (c *client) beginDetach(g *clientdriver.Grant, maxHold time.Duration) *clientdriver.Call {
	return c.send(clientdriver.Request{Op: "detach", Grant: g.ID, MaxHoldMillis: maxHold.Milliseconds()})
}

// ticketOf waits for a detach that must succeed.
func (c *client) ticketOf(call *clientdriver.Call) string {
	r, _ := c.result(call)
	c.t.require(r.OK && r.Ticket != "", "detach %d of a valid grant returned no ticket", call.ID)
	return r.Ticket
}

func (c *client) detach(g *clientdriver.Grant) string { return c.ticketOf(c.beginDetach(g, longTTL)) }

func (c *client) resume(ticket string) *clientdriver.Call {
	return c.begin(clientdriver.Request{Ticket: ticket})
}

func (c *client) resumeWork(ticket string) *clientdriver.Grant {
	return c.granted(c.beginWork(clientdriver.Request{Ticket: ticket}))
}

func (c *client) requireEnded(ticket string) {
	call := c.resume(ticket)
	_, code := c.result(call, "hold_ended")
	c.t.require(code != "", "resume %d did not report that the hold has ended", call.ID)
}

// beginHandOff hands a grant off. If failure is not empty, the enqueue fails with it.
func (c *client) beginHandOff(g *clientdriver.Grant, failure string) *clientdriver.Call {
	return c.send(clientdriver.Request{Op: "hand_off", Grant: g.ID, MaxHoldMillis: longTTL.Milliseconds(), Fail: failure})
}

func (c *client) failHandOff(g *clientdriver.Grant) {
	_, code := c.result(c.beginHandOff(g, "the broker is down"), "failed")
	c.t.require(code != "", "the handoff of grant %d did not report that its enqueue had failed", g.ID)
}

func (c *client) discard(ticket string) { c.ask(clientdriver.Request{Op: "discard", Ticket: ticket}) }

// requireDetached checks that a lock has one holder, which is parked or resumed.
func (t *trial) requireDetached(name string) {
	holders := t.inspect(name).HolderCount
	t.require(holders > 0, "FREED TOO EARLY: %q is free, although no worker has succeeded", name)
	t.require(holders == 1, "%q has %d holders", name, holders)
}

func detachKeepsLock(t *trial) {
	web, worker := t.client(), t.client()
	first := web.work("a")
	waiting := t.rivalWaits("a")
	t.awaitLock("a", 1, 1)
	ticket := web.detach(first)
	t.require(!web.valid(first), "the detached grant %d passed a check", first.ID)
	t.require(!closed(first.Stop), "the detach told the work of grant %d to stop", first.ID)
	web.release(first)
	web.ask(clientdriver.Request{Op: "close"})
	t.require(!closed(first.Lost), "the detached grant %d was reported as lost", first.ID)

	second := worker.resumeWork(ticket)
	t.require(second.Tokens[0] > first.Tokens[0], "the token %d follows %d", second.Tokens[0], first.Tokens[0])
	t.requireDetached("a")
	worker.refused(worker.resume(ticket))
	duplicate := t.client()
	duplicate.refused(duplicate.resume(ticket))
	t.require(t.inspect("a").WaiterCount == 1, "FREED TOO EARLY: the rival no longer waits")

	worker.release(second)
	t.rivalGets(waiting)
	duplicate.requireEnded(ticket)
}

func detachRefused(t *trial) {
	c := t.client()
	requireRefusal := func(r clientdriver.Request, maxHold time.Duration) {
		g := c.granted(c.begin(r))
		_, code := c.result(c.beginDetach(g, maxHold), "invalid")
		t.require(code != "", "the detach of grant %d was not refused as invalid", g.ID)
		t.require(c.valid(g), "grant %d has ended, although its detach was refused", g.ID)
		t.requireKept(r.Locks[0].Name)
		c.release(g)
	}
	requireRefusal(withMinHold("kept", longTTL), longTTL)
	requireRefusal(request(0, "endless"), 0)
}

func detachKinds(t *trial) {
	web, worker := t.client(), t.client()
	reader := clientdriver.Lock{Name: "shared", Mode: "shared"}
	permits := clientdriver.Lock{Name: "permits", Mode: "permits", Permits: 2, Limit: 3}
	for _, locks := range [][]clientdriver.Lock{{reader}, {permits}, {{Name: "z"}, reader, permits}} {
		first := web.granted(web.begin(clientdriver.Request{Locks: slices.Clone(locks)}))
		ticket := web.detach(first)
		want := "lockd2.1."
		for _, l := range locks {
			mode := map[string]string{"": "x", "shared": "s", "permits": "2of3"}[l.Mode]
			want += mode + "." + base64.RawURLEncoding.EncodeToString([]byte(t.prefix+l.Name)) + "."
		}
		t.require(strings.HasPrefix(ticket, want), "the ticket %q does not begin with %q", ticket, want)

		second := worker.resumeWork(ticket)
		t.require(len(second.Tokens) == len(locks), "%d locks have the tokens %v", len(locks), second.Tokens)
		web.refused(web.resume(ticket))
		for i, l := range locks {
			t.require(second.Tokens[i] > first.Tokens[i], "the token %d follows %d", second.Tokens[i], first.Tokens[i])
			t.requireDetached(l.Name)
		}
		worker.release(second)
		for _, l := range locks {
			t.awaitLock(l.Name, 0, 0)
		}
	}
}

func detachLostResponse(t *trial) {
	c := t.client()
	g := c.acquire("a")
	cut := c.net.cutAtResponse("detach")
	ticket := c.detach(g)
	t.await(cut.sprung, "the response to the detach")
	c.release(c.granted(c.resume(ticket)))
	t.awaitLock("a", 0, 0)
}

// detachUnknown withholds either the detach or its response until the call has timed out. It also
// lets another request overtake the abandon, whose mark must not settle the detach.
func detachUnknown(t *trial) {
	for _, name := range []string{"executed", "dropped"} {
		c := t.client()
		g := c.work(name)
		var id atomic.Int64
		withheld := newTrap()
		c.net.intercept(func(m *message) bool {
			if m.Op == "detach" {
				id.Store(m.ID)
			}
			if m.isResponse() && m.ID == id.Load() || m.Op == "detach" && name == "dropped" {
				withheld.catch(m)
				return false
			}
			return m.Op != "abandon"
		})
		_, code := c.result(c.send(clientdriver.Request{
			Op: "detach", Grant: g.ID, MaxHoldMillis: longTTL.Milliseconds(), WaitMillis: 150 << t.attempt,
		}), "unavailable")
		t.require(code != "", "the detach of grant %d returned without a response", g.ID)
		t.assume(closed(withheld.sprung), "the detach timed out before it had arrived")
		t.require(!c.valid(g), "TWO HOLDERS: grant %d passed a check after its detach had timed out", g.ID)
		c.acquire("after " + name)
		c.net.setAll(dead)
		c.net.heal()
		t.awaitLock(name, 0, 0)
		c.releaseLost(g)
	}
}

// detachExpired partitions a client from the execution of its detach until its session has expired.
func detachExpired(t *trial) {
	c := t.client()
	c.acquire("witness")
	g := c.acquire("a")
	var id atomic.Int64
	withheld := newTrap()
	c.net.intercept(func(m *message) bool {
		if m.Op == "detach" {
			id.Store(m.ID)
		}
		if m.isResponse() && m.ID == id.Load() {
			withheld.catch(m)
			return false
		}
		return m.Op != "abandon"
	})
	call := c.send(clientdriver.Request{
		Op: "detach", Grant: g.ID, MaxHoldMillis: time.Hour.Milliseconds(), WaitMillis: t.ttl.Milliseconds() / 2,
	})
	t.await(withheld.sprung, "the response to the detach")
	c.net.setAll(dead)
	t.rivalAcquires("witness")
	_, code := c.result(call, "unavailable", "lost")
	t.require(code != "", "the detach of grant %d returned without a response", g.ID)
	t.assume(t.inspect("a").HolderCount == 1, "the session expired before the detach")
	c.net.heal()
	t.awaitLock("a", 0, 0)
}

func resumeFailure(t *trial) {
	c, closing := t.client(), t.client()
	ticket := c.detach(c.acquire("a"))
	failed := c.resumeWork(ticket)
	c.ask(clientdriver.Request{Op: "release", Grant: failed.ID, Fail: "the export failed"})
	t.requireDetached("a")

	closing.granted(closing.resume(ticket))
	closing.ask(clientdriver.Request{Op: "close"})
	t.requireDetached("a")

	c.release(c.granted(c.resume(ticket)))
	t.awaitLock("a", 0, 0)
}

func resumeStages(t *trial) {
	c := t.client()
	first := c.detach(c.acquire("a"))
	stage := c.resumeWork(first)
	second := c.detach(stage)
	c.release(stage)
	t.requireDetached("a")
	c.requireEnded(first)

	last := c.resumeWork(second)
	t.require(last.Tokens[0] > stage.Tokens[0], "the token %d follows %d", last.Tokens[0], stage.Tokens[0])
	t.forceRelease("a")
	c.awaitLoss(last)
	c.requireEnded(second)
	c.releaseLost(last)
}

func resumeMaxHold(t *trial) {
	c := t.client()
	maxHold := 250 * time.Millisecond << t.attempt
	ticket := c.ticketOf(c.beginDetach(c.acquire("a"), maxHold))
	call := c.beginWork(clientdriver.Request{Ticket: ticket})
	_, code := c.result(call, "hold_ended")
	t.assume(code == "", "the max hold expired before the resume")
	g := c.granted(call)
	c.ticketOf(c.beginDetach(c.acquire("later"), maxHold))
	t.awaitLock("later", 0, 0)
	c.refused(c.resume(ticket))
	t.require(c.valid(g) && !closed(g.Stop), "the max hold has ended the resumed grant %d", g.ID)
	t.require(t.rivalTries("a") == nil, "TWO HOLDERS: the rival got the lock of grant %d", g.ID)
	c.ask(clientdriver.Request{Op: "release", Grant: g.ID, Fail: "the export failed"})
	t.awaitLock("a", 0, 0)
	c.requireEnded(ticket)
}

func resumeHangs(t *trial) {
	c, next := t.client(), t.client()
	ticket := c.detach(c.acquire("a"))
	call := c.beginWork(clientdriver.Request{Ticket: ticket, MaxHoldMillis: 500 << t.attempt})
	_, code := c.result(call, "lost")
	t.assume(code == "", "the max hold expired before the work began")
	g := c.granted(call)
	c.awaitStop(g)
	c.releaseLost(g)
	t.requireDetached("a")
	next.release(next.resumeOnceIdle(ticket))
	t.awaitLock("a", 0, 0)
}

// resumeOnceIdle resumes a ticket as a queue does: again and again, while another worker has it.
func (c *client) resumeOnceIdle(ticket string) *clientdriver.Grant {
	for {
		call := c.resume(ticket)
		if r, _ := c.result(call); r.OK {
			return c.granted(call)
		}
		c.t.sleep(10 * time.Millisecond)
	}
}

// resumePartition partitions a worker from the moment of its success until its session has expired.
func resumePartition(t *trial) {
	c := t.client()
	c.acquire("witness")
	g := c.resumeWork(c.ticketOf(c.beginDetach(c.acquire("a"), time.Hour)))
	withheld := newTrap()
	c.net.intercept(func(m *message) bool {
		if m.Op == "release" {
			withheld.catch(m)
		}
		return !closed(withheld.sprung)
	})
	call := c.send(clientdriver.Request{Op: "release", Grant: g.ID})
	t.await(withheld.sprung, "the release")
	t.assume(withheld.message.Frees, "the lease ended before the work")
	c.net.setAll(dead)
	t.rivalAcquires("witness")
	t.requireDetached("a")
	c.net.heal()
	t.awaitLock("a", 0, 0)
	c.result(call)
}

func handOffStages(t *trial) {
	c := t.client()
	c.failHandOff(c.acquire("a"))
	t.require(t.inspect("a").HolderCount == 0, "the lock is still held after its enqueue has failed")

	first := c.ticketOf(c.beginHandOff(c.acquire("a"), ""))
	failed := c.resumeWork(first)
	c.failHandOff(failed)
	c.ask(clientdriver.Request{Op: "release", Grant: failed.ID, Fail: "the broker is down"})
	t.requireDetached("a")

	redelivered := c.resumeWork(first)
	second := c.ticketOf(c.beginHandOff(redelivered, ""))
	c.release(redelivered)
	t.requireDetached("a")

	last := c.resumeWork(second)
	c.requireEnded(first)
	c.discard(first)
	c.ask(clientdriver.Request{Op: "release", Grant: last.ID, Fail: "the export failed"})
	t.requireDetached("a")

	// The queue gives stage 2 up while it runs, so no redelivery follows its failed enqueue.
	last = c.resumeWork(second)
	c.discard(second)
	c.failHandOff(last)
	t.require(t.inspect("a").HolderCount == 0, "the lock is still held, although no ticket is in a queue")
	c.release(last)
}

func discardTicket(t *trial) {
	c, queue := t.client(), t.client()
	ticket := c.detach(c.acquire("a"))
	queue.discard(ticket)
	t.require(t.inspect("a").HolderCount == 0, "the lock is still held after its ticket was discarded")
	queue.discard(ticket)
	c.requireEnded(ticket)

	ticket = c.detach(c.acquire("a"))
	g := c.resumeWork(ticket)
	queue.discard(ticket)
	t.require(c.valid(g) && !closed(g.Stop), "the discard has ended the work of grant %d", g.ID)
	t.require(t.rivalTries("a") == nil, "TWO HOLDERS: the rival got the lock of grant %d", g.ID)
	c.ask(clientdriver.Request{Op: "release", Grant: g.ID, Fail: "the export failed"})
	t.awaitLock("a", 0, 0)
}

func ticketsAreParsed(t *trial) {
	const (
		key   = "000102030405060708090a0b0c0d0e0f"
		end   = "." + key
		name  = "été/???>>>" // its base64url differs from its base64
		fixed = "lockd1.w6l0w6kvPz8_Pj4-" + end
	)
	encode := func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }
	c := t.client()
	failure := func(ticket, want string) string {
		call := c.resume(ticket)
		_, code := c.result(call, "invalid", "hold_ended")
		t.require(code == want, "the ticket %q gave the error %q instead of %q", ticket, code, want)
		_, err := call.Wait(t.ctx)
		t.require(!strings.Contains(strings.ToLower(err.Error()), key[2:]), "an error shows the key: %v", err)
		return err.Error()
	}
	text := failure(fixed, "hold_ended")
	t.require(strings.Contains(text, name), "the error does not name the lock %q: %s", name, text)
	for _, malformed := range []string{
		key, "lockd1." + key, "lockd2.YQ" + end, fixed + ".YQ", `"` + fixed + `"`,
		"lockd1.YQ." + key[2:], "lockd1.YQ." + strings.ToUpper(key),
	} {
		failure(malformed, "invalid")
	}
	for _, encoded := range []string{
		"", "YQ==", "YR", "Y\nQ", "w6l0w6kvPz8/Pj4+", encode("a\x00"), encode("\xff"), encode(strings.Repeat("a", 513)),
	} {
		failure("lockd1."+encoded+end, "invalid")
	}
	failure("lockd2.12.s.YQ.2of8.Yg"+end, "hold_ended")
	for _, locks := range []string{
		"0.x.YQ", "01.x.YQ", "2147483648.x.YQ", "+1.x.YQ", "1", "1.x", "1.x.YQ.x", "1.r.YQ", "1.x.YQ.s.YQ",
		"1.0of1.YQ", "1.3of2.YQ", "1.01of2.YQ", "1.1of4294967296.YQ", "1.1of2x.YQ",
	} {
		failure("lockd2."+locks+end, "invalid")
	}

	ticket := c.detach(c.acquire(name))
	own, isWellFormed := strings.CutPrefix(ticket, "lockd1."+encode(t.prefix+name))
	t.require(isWellFormed && len(own) == len(end), "the ticket %q is not lockd1.NAME.KEY", ticket)
	failure("lockd1."+encode(t.prefix+name)+end, "hold_ended")
	for cut := 1; cut <= 4; cut++ { // some of these would leave whole characters of a name
		failure(ticket[:len(ticket)-cut], "invalid")
	}
	c.release(c.granted(c.resume("\ufeff " + ticket + "\r\n")))
}
