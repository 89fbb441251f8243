package fsm

import (
	"fmt"
	"strconv"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// etcdClients compete with a generator's senders for the same names, through its node's session. At
// most one client may consider itself a name's holder; revisions and tokens must follow the order
// in which the name was held; and events must lead from one set of keys to the next.
type etcdClients struct {
	*generator
	clients  []*etcdClient
	awaiting map[api.Key]func(*keyspace.Response)
	late     []func()                     // responses in flight
	keys     map[string]*keyspace.Pair    // as the events tell them
	last     keyspace.Revision            // of all events
	tokens   map[string]api.Token         // by name: the highest token of a holder without a key
	seen     map[string]keyspace.Revision // by name: the highest revision that a client has seen as its holder
	err      error
}

// start starts the clients of a new cluster.
func (m *etcdClients) start(g *generator) {
	*m = etcdClients{
		generator: g, awaiting: map[api.Key]func(*keyspace.Response){}, keys: map[string]*keyspace.Pair{},
		tokens: map[string]api.Token{}, seen: map[string]keyspace.Revision{},
	}
	if !g.has(withEtcdClients) {
		return
	}
	names := []string{g.lockName(), g.lockName()}
	for i := range 2 + g.intN(5) {
		c := &etcdClient{all: m, name: anyOf(g, names...), kind: etcdKind(i) % etcdKinds}
		c.restart()
		m.clients = append(m.clients, c)
	}
}

// act lets some clients take a step.
func (m *etcdClients) act() {
	switch {
	case len(m.clients) == 0 || m.s.GracePeriodEnd() > 0 || len(m.queue) > 0 && m.queue[0].Op == api.OpRecover:
	case m.node.session == 0 || m.s.session(m.node.session) == nil:
		m.queue = append(m.queue, m.node.open(m.nonce(), api.TTLMax))
	default:
		for range m.intN(8) {
			anyOf(m, m.clients...).act()
		}
	}
}

// send adds a client's request to the next entry.
func (m *etcdClients) send(r *keyspace.Request, then func(*keyspace.Response)) {
	c := m.node.command(api.OpKeyspace)
	c.Body, c.Identity = string(AppendKeyspaceRequest(nil, r)), m.identity()
	m.awaiting[c.Key()] = then
	m.queue = append(m.queue, c)
}

func (m *etcdClients) fail(format string, args ...any) {
	if m.err == nil {
		m.err = fmt.Errorf(format, args...)
	}
}

// receive checks the last entry, and delivers most of the responses that are in flight.
func (m *etcdClients) receive(out []api.Outcome) error {
	m.follow()
	m.checkTokens()
	for _, o := range out {
		if then := m.awaiting[o.Key]; then != nil {
			a, err := DecodeKeyspaceResponse(o.Result.KeyspaceResponse())
			if err != nil || o.Result.Status != api.StatusOK {
				return fmt.Errorf("response %+v: %v", o, err)
			}
			m.late = append(m.late, func() { then(a) })
		}
	}
	for _, change := range m.s.Changes() {
		for _, c := range m.clients {
			if change.Reason == api.StatusForced && change.Owner == c.key {
				c.forced = c.lease
			}
		}
	}
	for m.checkHolders(); len(m.late) > 0 && !m.oneIn(8); m.checkHolders() {
		m.late[0]()
		m.late = m.late[1:]
	}
	return m.err
}

// follow applies the events of the last entry to the known keys.
func (m *etcdClients) follow() {
	last := m.last
	for _, e := range m.s.Keyspace().Changes() {
		if e.Revision <= m.last || e.Revision < last || e.Revision > keyspace.Revision(m.s.LastToken()) {
			m.fail("an event of revision %d comes after %d; the latest is %d", e.Revision, last, m.s.LastToken())
		}
		last = e.Revision
		if m.keys[e.Key()] != e.Before {
			m.fail("event %+v of %q does not follow the one before", e, e.Key())
		}
		m.keys[e.Key()] = e.Pair
		if e.Pair == nil {
			delete(m.keys, e.Key())
		}
	}
	m.last = last
	for p := range m.s.Keyspace().Pairs {
		if m.keys[p.Key] != p {
			m.fail("no event has told of %+v", p)
		}
	}
	if n, _ := m.s.Keyspace().Sizes(); n != len(m.keys) {
		m.fail("%d keys, and %d after all events", n, len(m.keys))
	}
}

// checkTokens notes new tokens, which must be higher than what earlier holders have seen.
func (m *etcdClients) checkTokens() {
	for g := range m.s.grants.Ascend {
		if g.kind != holderKey && g.token > m.tokens[g.name] {
			if keyspace.Revision(g.token) <= m.seen[g.name] {
				m.fail("%q has token %d after a holder has seen revision %d", g.name, g.token, m.seen[g.name])
			}
			m.tokens[g.name] = g.token
		}
	}
}

// acquired is called when a client considers itself the holder.
func (m *etcdClients) acquired(c *etcdClient, at keyspace.Revision) {
	if !c.believes() {
		return
	}
	if at <= m.seen[c.name] || at < keyspace.Revision(m.tokens[c.name]) {
		m.fail("%q sees revision %d as the holder; earlier holders had %d and token %d",
			c.key, at, m.seen[c.name], m.tokens[c.name])
	}
	m.seen[c.name] = at
}

// checkHolders checks that no other client holds a lock that an etcd client considers its own.
func (m *etcdClients) checkHolders() {
	for i, c := range m.clients {
		if !c.believes() {
			continue
		}
		for _, other := range m.clients[:i] {
			if other.believes() && other.name == c.name {
				m.fail("both %q and %q hold %q", c.key, other.key, c.name)
			}
		}
		for g := range m.s.grants.Ascend {
			if g.name == c.name && g.owner != c.key {
				m.fail("both %q and session %d, owner %q, hold %q", c.key, g.session, g.owner, g.name)
			}
		}
	}
}

// serveEtcdClients lets the clients take turns once nothing else is held. Each must get its lock.
func (h *history) serveEtcdClients() {
	m := &h.etcd
	if len(m.clients) == 0 {
		return
	}
	m.late = nil
	for _, c := range m.clients {
		c.busy = false
		c.restart()
	}
	for lease := range keyspace.LeaseID(2) { // a sender's keys can be in the way
		m.send(&keyspace.Request{Kind: keyspace.Revoke, Lease: 7 + lease}, func(*keyspace.Response) {})
	}
	got := map[*etcdClient]bool{}
	for round := 0; len(got) < len(m.clients); round++ {
		if round > 100 {
			h.fail("%d of %d etcd clients got their lock", len(got), len(m.clients))
		}
		for _, c := range m.clients {
			switch {
			case got[c] || c.busy:
			case c.holds:
				got[c] = true
				c.release()
			default:
				c.next()
			}
		}
		h.apply(0, h.queue...)
		h.queue = nil
	}
}

// An etcdClient behaves like etcd's lock clients: it sees only responses and events, and knows
// nothing of the lock table. next is its next step.
type etcdClient struct {
	all  *etcdClients
	name string // of its lock
	kind etcdKind
	next func()
	busy bool // its request is in flight

	lease  keyspace.LeaseID
	forced keyspace.LeaseID // an operator has ended its hold with this lease
	alive  api.Instant      // when its lease ends, as far as it knows
	key    string
	made   keyspace.Revision // when the key was created
	holds  bool              // it considers itself the holder
	ahead  string            // the key whose deletion it waits for
	from   keyspace.Revision // events that it has not seen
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
	c.all.send(r, func(a *keyspace.Response) {
		c.busy = false
		then(a)
	})
}

// believes reports whether the client acts as the holder.
func (c *etcdClient) believes() bool {
	return c.holds && c.forced != c.lease && c.all.s.Now() < c.alive
}

// restart starts over with a new lease. The old one expires.
func (c *etcdClient) restart() {
	c.holds, c.lease = false, 0
	c.next = c.begin
}

func (c *etcdClient) begin() {
	sent := c.all.s.now
	c.do(&keyspace.Request{Kind: keyspace.Grant, TTL: etcdTTL}, func(a *keyspace.Response) {
		if a.Code != keyspace.OK { // its quota is exhausted
			return
		}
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
	sent, id := c.all.s.now, c.lease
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
	return min(c.all.s.now, sent.Add(keyspace.LeaseGrace)).Add(etcdTTL * api.Second)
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
		if a.Code != keyspace.OK { // the lease has ended, or the name is a semaphore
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
	if c.all.oneIn(3) {
		c.do(&keyspace.Request{
			Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{get(i, r)}},
		}, func(a *keyspace.Response) {
			if a.Code == keyspace.Full { // the queue is too long to be shown
				c.restart()
				return
			}
			then(a.Results[0].Pairs, a.Revision)
		})
		return
	}
	v := c.all.s.View().Keyspace()
	result, _ := v.Get(i, &r)
	then(result.Pairs, v.Revision)
}

// watch waits until the key ahead is deleted.
func (c *etcdClient) watch() {
	space := c.all.s.Keyspace()
	gone := c.from < space.First()
	space.Events(c.from, func(e *keyspace.Event) bool {
		gone = gone || e.Key() == c.ahead && e.Pair == nil
		return true
	})
	c.from = keyspace.Revision(c.all.s.LastToken()) + 1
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
	way := anyOf(c.all, waysToAsk...)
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
	c.all.acquired(c, at)
}

// release ends the hold, or the wait, in one of the ways that were recorded.
func (c *etcdClient) release() {
	c.holds = false
	again := func(*keyspace.Response) { c.next = c.lock }
	switch {
	case c.kind != etcdMutex && c.all.oneIn(2):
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
	switch {
	case c.busy:
	case c.lease != 0 && c.all.oneIn(2):
		c.renew()
	case c.lease != 0 && c.all.oneIn(20): // another process comes later, with a new lease
		c.restart()
	case c.lease != 0 && !c.holds && c.forced != c.lease && c.all.oneIn(10):
		c.release()
	default:
		c.next()
	}
}
