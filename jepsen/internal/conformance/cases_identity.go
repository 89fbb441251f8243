package conformance

import (
	"fmt"
	"sync/atomic"
	"time"
)

// identityCases check that a request reaches only its own cluster and session, and a grant only its
// own process.
func identityCases() []testCase {
	return []testCase{
		{name: "same-cluster", run: sameCluster, ttl: time.Second,
			rule: "One cluster: every open after the first opened names its cluster, even for a new session"},
		{name: "late-open", run: lateOpen,
			rule: "Connect: a client sends no request until it knows its session"},
		{name: "rollback", run: rollback,
			rule: "Reconnect: open has the highest stamp that the session has received"},
		{name: "copy-acquires", run: copyAcquires,
			rule: "Copies of a process: each acquire has a new salt, and done counts only after the response"},
		{name: "copy-is-ahead", run: copyIsAhead,
			rule: "Copies of a process: after old_seq, the client continues in a new session"},
	}
}

func sameCluster(t *trial) {
	opened, unnamed := newTrap(), newTrap()
	c := t.client(func(n *network) {
		n.intercept(func(m *message) bool {
			if m.Event == "opened" {
				opened.catch(m)
			}
			return true
		})
	})
	c.acquire("a")
	c.net.setAll(dead)
	t.rivalAcquires("a")
	t.await(opened.sprung, "the session")
	c.net.intercept(func(m *message) bool {
		if m.Op == "open" && m.Cluster != opened.message.Cluster {
			unnamed.catch(m)
		}
		return true
	})
	c.net.setAll(up)
	c.granted(c.wait("b"))
	t.require(!closed(unnamed.sprung), "an open did not name the cluster, so any cluster would accept it")
}

func lateOpen(t *trial) {
	first, early := newTrap(), newTrap()
	c := t.client(func(n *network) {
		n.intercept(func(m *message) bool {
			if !m.isRequest {
				return true
			}
			if first.catch(m) {
				return false
			}
			if closed(first.sprung) && m.conn == first.message.conn {
				early.catch(m)
				return false
			}
			return true
		})
	})
	c.granted(c.wait("a"))
	t.require(!closed(early.sprung), "a request followed a delayed open, and could execute in a later session")
}

// rollback delivers a grant with a stamp that the cluster has never issued, as if its disks had
// been rolled back since.
func rollback(t *trial) {
	c := t.client(func(n *network) {
		n.intercept(func(m *message) bool {
			if m.isGrant() {
				m.set("stamp", `"7000000000000000"`)
			}
			return true
		})
	})
	forgotten := c.acquire("a")
	c.net.cutAt(func(m *message) bool { return m.Op == "acquire" })
	c.granted(c.wait("b"))
	t.require(!c.valid(forgotten), "TWO HOLDERS: the client keeps a grant that the cluster has forgotten")
}

// copyAcquires sends the client's acquire first as a copy of its process would. It also presents
// the copy's grant as an event, which is what a node does if the copy had to wait.
func copyAcquires(t *trial) {
	c := t.client()
	c.acquire("lease")
	own, copied := newTrap(), newTrap()
	c.net.intercept(func(m *message) bool {
		switch {
		case m.Op == "acquire" && own.catch(m):
			other := *m
			if m.Salt != 0 {
				other.set("salt", fmt.Sprint(m.Salt^1))
			}
			other.forward()
			return false
		case m.isGrant() && closed(own.sprung) && copied.catch(m):
			m.set("event", `"done"`)
			m.forward()
			own.message.forward()
			return false
		}
		return true
	})
	g := c.outcome(c.try("a"))
	t.assume(closed(copied.sprung), "the client reconnected before the copy had the lock")
	t.require(g == nil, "TWO HOLDERS: the client got the lock that its copy holds")
}

func copyIsAhead(t *trial) {
	c := t.client()
	inherited := c.acquire("inherited")
	settled := newTrap()
	var interfered atomic.Bool
	c.net.intercept(func(m *message) bool {
		if m.Op == "acquire" && settled.catch(m) {
			m.conn.reply(`{"id":%d,"status":"old_seq","error":"outcome unknown"}`, m.ID)
			return false
		}
		if m.Op == "abandon" || m.Op == "release" || m.Op == "close" {
			interfered.Store(true)
		}
		return true
	})
	c.granted(c.wait("a"))
	t.require(!interfered.Load(), "the client sent a request that could release its copy's locks")
	t.expect(!c.valid(inherited), "grant %d of the copied session is still valid", inherited.ID)
}
