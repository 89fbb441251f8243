package conformance

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"
)

// otherID is the ID of a cluster that only the proxies claim to be.
const otherID = "0123456789abcdef"

// identityCases check that a request reaches only its own cluster and session, and a grant only its
// own process.
func identityCases() []testCase {
	return []testCase{
		{name: "same-cluster", run: sameCluster, ttl: time.Second,
			rule: "One cluster: every open after the first opened names its cluster, even for a new session"},
		{name: "first-cluster", run: firstCluster,
			rule: "One cluster: a new client uses the cluster of the endpoint that sorts first, not of the fastest"},
		{name: "other-cluster", run: otherCluster, ttl: failoverTTL,
			rule: "One cluster: a node of another cluster does not keep a client from its own, even if it is a leader"},
		{name: "restored-cluster", run: restoredCluster,
			rule: "One cluster: a cluster with another ID might have been restored from the client's, and then accepts it"},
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

// poseAsOtherCluster is a filter for the endpoints that are disguised as another cluster. They
// reject an open that names a cluster, and catch one that does not.
func poseAsOtherCluster(unnamed *trap) filter {
	return func(m *message) bool {
		if m.conn.net.disguiseOf(m.conn.endpoint).cluster == "" {
			return true
		}
		if m.Op == "open" {
			if m.Cluster == "" || m.Cluster == otherID {
				unnamed.catch(m)
			}
			m.conn.reply(`{"event":"error","status":"wrong_cluster","error":"this is another cluster"}`)
			m.conn.Close()
		}
		return false
	}
}

func firstCluster(t *trial) {
	accepted := newTrap()
	c := t.client(func(n *network) {
		first := slices.Index(n.addresses, slices.Min(n.addresses))
		n.intercept(poseAsOtherCluster(accepted))
		n.disguise(func(i int, d *disguise) {
			*d = disguise{role: "leader", cluster: otherID}
			if i == first {
				*d = disguise{role: "follower", delay: 30 * time.Millisecond}
			}
		})
	})
	call := c.wait("a")
	t.poll("the acquire", func() bool { return closed(call.Done()) || closed(accepted.sprung) })
	t.expect(!closed(accepted.sprung), "the client chose the cluster that responded first")
	c.granted(call)
}

func otherCluster(t *trial) {
	c := t.client(states(up, dead, dead))
	g := c.acquire("a")
	c.net.intercept(poseAsOtherCluster(newTrap()))
	disguised(disguise{}, disguise{role: "leader", cluster: otherID},
		disguise{role: "follower", delay: 50 * time.Millisecond})(c.net)
	states(dead, up, up)(c.net)
	c.keeps(g, "a node of its cluster works")
}

// restoredCluster changes only the ID in the handshake, so the node still accepts the client's.
func restoredCluster(t *trial) {
	t.needMessages()
	c := t.client()
	c.acquire("a")
	c.net.setAll(dead)
	c.net.disguise(func(_ int, d *disguise) { d.cluster = otherID })
	c.net.heal()
	c.acquire("b")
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
