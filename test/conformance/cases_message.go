package conformance

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
)

// pingPayload identifies the pongs that answer a proxy.
const pingPayload = "conformance"

func messageCases() []testCase {
	return []testCase{
		{name: "overload", run: overload,
			rule: "Responses: after the status retry, the client sends the same request again"},
		{name: "done-overtakes", run: doneOvertakes,
			rule: "Events: done can overtake queued, and the first final result counts"},
		{name: "forced-release", run: forcedRelease, fake: true,
			rule: "Events: lost ends a grant, and no other"},
		{name: "forced-end", run: forcedEnd,
			rule: "Events: a session that ends within its lease might have ended before an unanswered release"},
		{name: "loss-overtakes", run: lossOvertakes,
			rule: "Events: lost can overtake the response that delivers the grant"},
		{name: "unknown-messages", run: unknownMessages,
			rule: "Requests: the client ignores unknown fields, unknown events and unexpected responses"},
		{name: "unknown-status", run: unknownStatus,
			rule: "Later releases: an unknown status fails only its request, and an acquire is abandoned"},
		{name: "unknown-loss", run: unknownLoss,
			rule: "Later releases: a loss with an unknown status is a loss"},
		{name: "unknown-event", run: unknownEvent,
			rule: "Later releases: the client acknowledges an unknown event that has seen"},
		{name: "frames", run: frames,
			rule: "Connect: a client accepts fragments, several lines in a message, and all lengths, and answers pings"},
		{name: "close-frame", run: closeFrame,
			rule: "Connect: a close frame is a broken connection, whatever its code"},
		{name: "behind", run: behind,
			rule: "Events: after behind, the client renews without waiting for its next renewal"},
		{name: "refused-retry", run: refusedRetry,
			rule: "Responses: an acquire that fails is abandoned, because an earlier attempt might have been granted"},
		{name: "overloaded-renewal", run: overloadedRenewal, ttl: failoverTTL,
			rule: "Reconnect: retry is no response, so a long retry_ms does not cost a client its lease"},
		{name: "large-token", run: largeToken,
			rule: "Requests: tokens can exceed 2^53"},
	}
}

func overload(t *trial) {
	c := t.client()
	acquire, release := newTrap(), newTrap()
	c.net.intercept(func(m *message) bool {
		switch {
		case m.Op == "acquire" && acquire.catch(m):
			m.conn.reply(`{"id":%d,"status":"retry","retry_ms":50,"error":"the node is overloaded"}`, m.ID)
		case m.Op == "release" && release.catch(m):
			m.conn.reply(`{"event":"error","status":"retry","error":"the node is shutting down"}`)
			m.conn.Close()
		default:
			return true
		}
		return false
	})
	c.release(c.granted(c.try("a")))
	t.awaitLock("a", 0, 0)
}

func doneOvertakes(t *trial) {
	c := t.client()
	blocker := t.rivalAcquires("a")
	queued := newTrap()
	c.net.intercept(func(m *message) bool {
		switch {
		case m.Status == "queued":
			queued.catch(m)
		case m.Event == "done" && closed(queued.sprung):
			m.forward()
			m.conn.reply("%s", queued.message.line)
		default:
			return true
		}
		return false
	})
	call := c.wait("a")
	t.await(queued.sprung, "the acquire to be queued")
	t.rivalReleases(blocker)
	g := c.granted(call)
	c.net.heal()
	t.require(c.valid(g), "grant %d is not valid", g.ID)
	c.release(g)
	t.awaitLock("a", 0, 0)
}

func forcedRelease(t *trial) {
	c := t.client()
	g, other := c.acquire("a"), c.acquire("b")
	t.forceRelease("a")
	c.awaitLoss(g)
	c.releaseLost(g)
	t.require(c.valid(other) && !closed(other.Lost), "grant %d was lost too", other.ID)
}

// forcedEnd delivers the end of a session only after the release, as to a client that was busy.
func forcedEnd(t *trial) {
	c := t.client()
	g := c.acquire("a")
	c.net.intercept(func(m *message) bool {
		if m.Op == "release" {
			m.conn.reply(`{"event":"ended","status":"no_session","error":"an operator ended the session"}`)
		}
		return m.Op != "release"
	})
	c.releaseLost(g)
}

func lossOvertakes(t *trial) {
	c := t.client()
	grant, loss := newTrap(), newTrap()
	c.net.intercept(func(m *message) bool {
		switch {
		case closed(loss.sprung):
			return true
		case m.isGrant():
			if grant.catch(m) {
				m.conn.Close()
			}
		case m.Event == "lost":
			loss.catch(m)
			m.forward()
			m.conn.reply("%s", grant.message.line)
		default:
			return true
		}
		return false
	})
	call := c.wait("a")
	t.await(grant.sprung, "the acquire")
	revoked := t.inspect("a").Holders
	t.assume(len(revoked) == 1, "the grant ended before it could be revoked")
	t.forceRelease("a")
	if _, code := c.result(call, "lost"); code == "" {
		if g := c.granted(call); uint64(g.Tokens[0]) == uint64(revoked[0].Token) { // or it acquired again
			c.awaitLoss(g)
		}
	}
}

func unknownMessages(t *trial) {
	c := t.client()
	c.net.intercept(func(m *message) bool {
		if !m.isRequest {
			m.set("from_the_future", `{"id":1,"list":[null]}`)
			m.forward()
			m.conn.reply(`{"event":"from_the_future","id":%d,"status":"busy"}`, m.ID+1)
			m.conn.reply(`{"id":%d,"status":"busy","error":"never requested"}`, math.MaxInt32)
		}
		return m.isRequest
	})
	c.release(c.granted(c.try("a")))
	c.release(c.granted(c.try("a")))
}

// frames sends each line in the most awkward way that RFC 6455 allows.
func frames(t *trial) {
	c := t.client()
	c.net.intercept(func(m *message) bool {
		if m.isRequest {
			return true
		}
		m.set("padding", `"`+strings.Repeat("é", 40_000)+`"`)
		m.note("(in pieces) ")
		text := append([]byte(`{"event":"from_the_future"}`+"\n"), m.line...) // the last newline is optional
		short := bytes.Index(text, []byte("é")) + 201                         // inside a character
		long := frame{opcode: opContinuation, more: true, payload: text[short:]}.bytes()
		head := slices.Concat(
			frame{opcode: opPong}.bytes(),
			frame{opcode: opText, more: true, payload: text[:1]}.bytes(),
			frame{opcode: opPing, payload: []byte(pingPayload)}.bytes(),
			frame{opcode: opContinuation, more: true, payload: text[1:short]}.bytes())
		m.conn.sendPieces(head[:1], append(head[1:], long[:5]...), long[5:100], long[100:],
			frame{opcode: opContinuation}.bytes())
		return false
	})
	c.release(c.acquire("a"))
	t.poll("a pong with the ping's payload", c.net.ponged.Load)
}

// closeFrame leaves the TCP connection open, and sends nothing more on it.
func closeFrame(t *trial) {
	c := t.client()
	g := c.acquire("held")
	for i, code := range []string{"", "\x03\xe8", "\x03\xf0a policy"} { // none, 1000 and 1008
		first := newTrap()
		c.net.intercept(func(m *message) bool {
			if m.Op == "acquire" && first.catch(m) {
				m.conn.silent.Store(true)
				m.conn.send(frame{opcode: opClose, payload: []byte(code)})
				return false
			}
			return true
		})
		c.acquire(fmt.Sprint(i))
	}
	c.release(g)
}

// behind asks for more renewals than are due within one step.
func behind(t *trial) {
	const renewals = 10
	c := t.client()
	var count atomic.Int64
	c.net.intercept(func(m *message) bool {
		if m.Op == "renew" {
			count.Add(1)
		}
		return true
	})
	c.acquire("a")
	t.poll("a renewal after each behind", func() bool {
		if conn := c.net.serving(); conn != nil { // the client ignores one during a renewal
			conn.reply(`{"event":"behind"}`)
		}
		return count.Load() >= renewals
	})
}

func refusedRetry(t *trial) {
	c := t.client()
	c.acquire("held")
	granted := newTrap()
	c.net.intercept(func(m *message) bool {
		switch {
		case m.isGrant():
			if granted.catch(m) {
				m.conn.Close()
			}
		case m.Op == "acquire" && closed(granted.sprung):
			m.conn.reply(`{"id":%d,"status":"forbidden","error":"this node has another policy"}`, m.ID)
		default:
			return true
		}
		return false
	})
	_, code := c.result(c.wait("a"), "forbidden")
	t.require(code != "", "a forbidden acquire returned without an error")
	t.awaitLock("a", 0, 0)
}

func overloadedRenewal(t *trial) {
	c := t.client()
	g := c.acquire("a")
	first := newTrap()
	c.net.intercept(func(m *message) bool {
		if m.Op == "renew" && first.catch(m) {
			m.conn.reply(`{"id":%d,"status":"retry","retry_ms":60000,"error":"the node is overloaded"}`, m.ID)
			return false
		}
		return true
	})
	c.keeps(g, "only one renewal was rejected")
}

func largeToken(t *trial) {
	const token = math.MaxInt64 - 2
	c := t.client()
	c.net.intercept(func(m *message) bool {
		if !m.isRequest && m.Status == "ok" && m.Grant != "" {
			m.set("tokens", fmt.Sprintf(`["%d"]`, int64(token)))
		}
		return true
	})
	g := c.acquire("a")
	t.require(g.Tokens[0] == token, "the token %d became %d", int64(token), g.Tokens[0])
}
