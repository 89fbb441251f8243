package fsm

import (
	"strconv"

	"pgregory.net/rapid"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// An etcdClient behaves like etcd's lock clients: it sees only responses and events, and knows
// nothing of the lock table. next is its next step.
type etcdClient struct {
	m    *mixture
	name string // of its lock
	kind etcdKind
	next func()
	busy bool // its request is in flight

	lease keyspace.LeaseID
	alive api.Instant // when its lease ends, as far as it knows
	key   string
	made  keyspace.Revision // when the key was created
	holds bool              // it considers itself the holder
	ahead string            // the key whose deletion it waits for
	from  keyspace.Revision // events that it has not seen
}

// An etcdKind is a way to lock.
type etcdKind int

const (
	etcdMutex    etcdKind = iota // of etcd's own library: NAME/hexadecimal id
	etcdElection                 // of npm: NAME/decimal id, and always lists before it holds
	etcdSingle                   // of Python and npm: the key NAME
	etcdKinds
)

const etcdTTL = 3

// do sends a request. then gets the response, later.
func (c *etcdClient) do(r *keyspace.Request, then func(*keyspace.Response)) {
	c.busy = true
	c.m.send(r, func(a *keyspace.Response) {
		c.busy = false
		then(a)
	})
}

// believes reports whether the client acts as the holder.
func (c *etcdClient) believes() bool { return c.holds && c.m.s.Now() < c.alive }

// restart starts over with a new lease. The old one expires.
func (c *etcdClient) restart() {
	c.holds, c.lease = false, 0
	c.next = c.begin
}

func (c *etcdClient) begin() {
	sent := c.m.clock
	c.do(&keyspace.Request{Kind: keyspace.Grant, TTL: etcdTTL}, func(a *keyspace.Response) {
		c.lease, c.alive = a.Leases[0].ID, c.end(sent)
		c.next = c.lock
		switch c.kind {
		case etcdMutex:
			c.key = c.name + "/" + strconv.FormatInt(int64(c.lease), 16)
		case etcdElection:
			c.key = c.name + "/" + strconv.FormatInt(int64(c.lease), 10)
		default:
			c.key, c.next = c.name, c.lockSingle
		}
	})
}

func (c *etcdClient) renew() {
	sent, id := c.m.clock, c.lease
	c.do(&keyspace.Request{Kind: keyspace.Renew, Renewals: []keyspace.Renewal{{Lease: id}}}, func(a *keyspace.Response) {
		if a.Leases[0].TTL == 0 {
			c.restart()
		} else {
			c.alive = max(c.alive, c.end(sent))
		}
	})
}

// end is when the client thinks that its lease ends: it counts from the response, unless that is
// late.
func (c *etcdClient) end(sent api.Instant) api.Instant {
	return min(c.m.clock, sent.Add(keyspace.LeaseGrace)).Add(etcdTTL * api.Second)
}

// below are all keys below NAME/.
func (c *etcdClient) below() keyspace.Interval {
	return keyspace.Interval{Key: c.name + "/", End: c.name + "0"}
}

func get(i keyspace.Interval, r keyspace.Range) keyspace.Op {
	return keyspace.Op{Interval: i, Kind: keyspace.Get, Range: r}
}

func ifAbsent(key string) []keyspace.Compare {
	return []keyspace.Compare{{Interval: keyspace.Interval{Key: key}, Field: keyspace.FieldCreated}}
}

// lockTxn is the recorded transaction of etcd's own library.
func (c *etcdClient) lockTxn() *keyspace.Request {
	key := keyspace.Interval{Key: c.key}
	first := get(c.below(), keyspace.Range{Limit: 1, Sort: keyspace.FieldCreated, Order: keyspace.Ascending})
	return &keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{
		If:   ifAbsent(c.key),
		Then: []keyspace.Op{{Interval: key, Kind: keyspace.Put, Lease: c.lease}, first},
		Else: []keyspace.Op{get(key, keyspace.Range{}), first},
	}}
}

func (c *etcdClient) lock() {
	c.do(c.lockTxn(), func(a *keyspace.Response) {
		if a.Code != keyspace.OK { // the lease has ended, or the name is guarded or a semaphore
			c.restart()
			return
		}
		c.made = a.Revision
		if !a.Succeeded {
			c.made = a.Results[0].Pairs[0].Created
		}
		c.next = c.list
		if first := a.Results[1].Pairs; c.kind == etcdMutex && (len(first) == 0 || first[0].Created == c.made) {
			c.hold(a.Revision)
		}
	})
}

// list looks for the key before its own.
func (c *etcdClient) list() {
	last := keyspace.Range{Limit: 1, Sort: keyspace.FieldCreated, Order: keyspace.Descending, CreatedMax: c.made - 1}
	c.read(c.below(), last, func(found []keyspace.Pair, at keyspace.Revision) {
		if len(found) == 0 {
			c.next = c.checkOwn
			return
		}
		c.ahead = found[0].Key
		c.from = at
		c.next = c.watch
	})
}

// read asks by a transaction or, as most reads, a View.
func (c *etcdClient) read(i keyspace.Interval, r keyspace.Range, then func([]keyspace.Pair, keyspace.Revision)) {
	if rare(c.m.t, "read by the log", 3) {
		c.do(&keyspace.Request{
			Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{get(i, r)}},
		}, func(a *keyspace.Response) {
			then(a.Results[0].Pairs, a.Revision)
		})
		return
	}
	v := c.m.s.View().Keyspace()
	result, _ := v.Get(i, &r)
	then(result.Pairs, v.Revision)
}

// watch waits until the key ahead is deleted.
func (c *etcdClient) watch() {
	space := c.m.s.Keyspace()
	gone := c.from < space.First()
	space.Events(c.from, func(e *keyspace.Event) bool {
		gone = gone || e.Key() == c.ahead && e.Pair == nil
		return true
	})
	c.from = keyspace.Revision(c.m.s.LastToken()) + 1
	if !gone {
		return
	}
	c.next = c.list
	if c.kind == etcdSingle {
		c.next = c.lockSingle
	}
}

func (c *etcdClient) checkOwn() {
	c.read(keyspace.Interval{Key: c.key}, keyspace.Range{}, func(found []keyspace.Pair, at keyspace.Revision) {
		if len(found) == 0 {
			c.restart() // its lease has ended
			return
		}
		c.hold(at)
	})
}

// waysToAsk are comparisons that test whether a key exists. Some hold if it does, and some if it
// does not.
var waysToAsk = []struct {
	ask    keyspace.Compare
	exists bool
}{
	{ask: keyspace.Compare{Field: keyspace.FieldCreated}},
	{ask: keyspace.Compare{Field: keyspace.FieldVersion}},
	{ask: keyspace.Compare{Field: keyspace.FieldModified}},
	{ask: keyspace.Compare{Field: keyspace.FieldVersion, Relation: keyspace.Less, Number: 1}},
	{ask: keyspace.Compare{Field: keyspace.FieldCreated, Relation: keyspace.Greater}, exists: true},
	{ask: keyspace.Compare{Field: keyspace.FieldModified, Relation: keyspace.NotEqual}, exists: true},
}

func (c *etcdClient) lockSingle() {
	key := keyspace.Interval{Key: c.key}
	way := rapid.SampledFrom(waysToAsk).Draw(c.m.t, "asks")
	way.ask.Interval = key
	r := &keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{
		If:   []keyspace.Compare{way.ask},
		Then: []keyspace.Op{{Interval: key, Kind: keyspace.Put, Value: c.secret(), Lease: c.lease}},
		Else: []keyspace.Op{get(key, keyspace.Range{})},
	}}
	if way.exists {
		r.Txn.Then, r.Txn.Else = r.Txn.Else, r.Txn.Then
	}
	c.do(r, func(a *keyspace.Response) {
		switch {
		case a.Code != keyspace.OK:
			c.restart()
		case a.Succeeded != way.exists:
			c.hold(a.Revision)
		default:
			c.ahead = c.key
			c.from = a.Revision
			c.next = c.watch
		}
	})
}

func (c *etcdClient) secret() string { return strconv.FormatInt(int64(c.lease), 36) }

func (c *etcdClient) hold(at keyspace.Revision) {
	c.holds, c.next = true, c.release
	c.m.acquired(c, at)
}

// release ends the hold, or the wait, in one of the ways that were recorded.
func (c *etcdClient) release() {
	c.holds = false
	again := func(*keyspace.Response) { c.next = c.lock }
	switch {
	case c.kind != etcdMutex && rare(c.m.t, "revoke", 2):
		c.do(&keyspace.Request{Kind: keyspace.Revoke, Lease: c.lease}, func(*keyspace.Response) { c.restart() })
	case c.kind == etcdSingle:
		c.do(&keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{
			If:   []keyspace.Compare{{Interval: keyspace.Interval{Key: c.key}, Field: keyspace.FieldValue, Value: c.secret()}},
			Then: []keyspace.Op{{Interval: keyspace.Interval{Key: c.key}, Kind: keyspace.Delete}},
		}}, func(*keyspace.Response) { c.next = c.lockSingle })
	default:
		c.do(&keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{
			Then: []keyspace.Op{{Interval: keyspace.Interval{Key: c.key}, Kind: keyspace.Delete}},
		}}, again)
	}
}

// act does the next step, or another one that is possible at any time.
func (c *etcdClient) act() {
	t := c.m.t
	switch {
	case c.busy:
	case c.lease != 0 && rare(t, "renew", 2):
		c.renew()
	case c.lease != 0 && rare(t, "die", 20): // another process comes later, with a new lease
		c.restart()
	case c.lease != 0 && !c.holds && rare(t, "give up", 10):
		c.release()
	default:
		c.next()
	}
}
