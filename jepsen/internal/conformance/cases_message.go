package conformance

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/harness/clientdriver"
)

func messageCases() []testCase {
	return []testCase{
		{name: "overload", run: overload,
			rule: "Responses: after the status retry, the client sends the same request again"},
		{name: "done-overtakes", run: doneOvertakes,
			rule: "Events: done can overtake queued, and the first final result counts"},
		{name: "forced-release", run: forcedRelease, fake: true,
			rule: "Events: lost ends a grant, and no other"},
		{name: "loss-overtakes", run: lossOvertakes,
			rule: "Events: lost can overtake the response that delivers the grant"},
		{name: "unknown-messages", run: unknownMessages,
			rule: "Requests: the client ignores unknown fields, unknown events and unexpected responses"},
		{name: "split-lines", run: splitLines,
			rule: "Connect: a message ends at its newline, wherever TCP splits it"},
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
	t.require(!c.ask(clientdriver.Request{Op: "release", Grant: g.ID}).OK, "the release of a lost grant reports success")
	t.require(c.valid(other) && !closed(other.Lost), "grant %d was lost too", other.ID)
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

func splitLines(t *trial) {
	c := t.client()
	c.net.intercept(func(m *message) bool {
		if m.isRequest {
			return true
		}
		m.set("padding", `"`+strings.Repeat("é", 100)+`"`)
		m.note("(in pieces) ")
		line := append(m.line, '\n')
		inCharacter := strings.Index(string(line), "é") + 1
		for _, piece := range [][]byte{line[:1], line[1:inCharacter], line[inCharacter : len(line)-1], {'\n'}} {
			_, _ = m.conn.Client.Write(piece)
			time.Sleep(10 * time.Millisecond) // or the client would read them all at once
		}
		return false
	})
	c.release(c.acquire("a"))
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
