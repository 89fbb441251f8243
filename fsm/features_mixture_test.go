package fsm

import (
	"bytes"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// TestMixture makes etcd clients compete with sessions and Redis keys for the same names. After
// each entry, at most one client may consider itself a name's exclusive holder; etcd revisions and
// tokens must follow the order in which the name was held; events must lead from one set of keys to
// the next; and a replica, which is sometimes restored, must be equal. At the end all other clients
// leave, and every waiting etcd client must get its lock.
func TestMixture(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m := newMixture(t)
		for range 1 + pick(t, "entries", 150) {
			m.step()
		}
		m.finish()
	})
}

// A mixture has the state machine, a replica, and all who send commands.
type mixture struct {
	t       *rapid.T
	s       *State
	replica *State
	h       *harness // generates commands
	scratch Entry
	e       Entry
	index   api.Index
	term    api.Term
	clock   api.Instant
	natives []*native // the first sends the requests of the etcd clients
	clients []*etcdClient

	answers map[int]func(*keyspace.Response) // by the position in the entry
	late    []func()                         // responses in flight
	keys    map[string]*keyspace.Pair        // as the events tell them
	last    keyspace.Revision                // of all events
	tokens  map[string]api.Token             // by name: the highest token of a holder without a key
	seen    map[string]keyspace.Revision     // by name: the highest revision that a client has seen as its holder
	nonces  uint64
	guarded bool
	recalls *recallChecker
}

// A native is a session that numbers its commands correctly.
type native struct {
	id   api.SessionID
	seq  api.Seq
	seen api.EventID
}

func newMixture(t *rapid.T) *mixture {
	m := &mixture{
		t: t, s: New(), replica: New(), term: 1, answers: map[int]func(*keyspace.Response){},
		keys: map[string]*keyspace.Pair{}, tokens: map[string]api.Token{}, seen: map[string]keyspace.Revision{},
	}
	m.recalls = newRecallChecker()
	m.s.Watch(true)
	m.h = &harness{t: t, s: m.s, nesting: rare(t, "nesting", 2)}
	if rare(t, "postponed", 2) { // most of what commands cause is left to later entries
		m.s.budget = stepLimits{
			commands: StepsMax, expiry: 20 + pick(t, "expiry", 80), backlog: 1 + pick(t, "backlog", 60),
			command: pick(t, "command", 60), waits: 1 + pick(t, "waits", 2),
		}
	}
	m.guarded = rare(t, "guarded", 6)
	for range 4 {
		m.natives = append(m.natives, &native{})
	}
	m.open(m.natives[0], api.TTLMax)
	m.apply()
	for i := range 2 + pick(t, "clients", 5) {
		c := &etcdClient{m: m, name: m.name(choose(t, "lock", "a", "a", "b")), kind: etcdKind(i) % etcdKinds}
		c.restart()
		m.clients = append(m.clients, c)
	}
	return m
}

// name moves the lock "a" below two prefixes, if there are to be prefix locks.
func (m *mixture) name(name string) string {
	if m.h.nesting && name == "a" {
		return "a/b/x"
	}
	return name
}

func (m *mixture) open(n *native, ttl api.Duration) {
	m.nonces++
	m.e.Commands = append(m.e.Commands, api.Command{
		Op: api.OpOpen, Nonce: api.Nonce{Lo: m.nonces}, Secret: api.Secret{1}, TTL: ttl,
	})
	*n = native{id: m.s.lastSession + 1}
	for _, c := range m.e.Commands[:len(m.e.Commands)-1] {
		if c.Op == api.OpOpen {
			n.id++
		}
	}
}

func (n *native) command(op api.Op) api.Command {
	n.seq++
	return api.Command{Op: op, Session: n.id, Seq: n.seq, Mark: n.seq, Seen: n.seen}
}

// send adds a request of a client to the entry.
func (m *mixture) send(r *keyspace.Request, then func(*keyspace.Response)) {
	c := m.natives[0].command(api.OpKeyspace)
	c.Body = string(AppendKeyspaceRequest(nil, r))
	m.answers[len(m.e.Commands)] = then
	m.e.Commands = append(m.e.Commands, c)
}

// step applies an entry with commands from every kind of client.
func (m *mixture) step() {
	t := m.t
	m.clock += api.Instant(choose(t, "time", 0, 0, 0, 300*api.Millisecond, 300*api.Millisecond, api.Second,
		2*api.Second, 5*api.Second))
	if rare(t, "election", 20) {
		m.term++
		m.nonces++
		m.e.Commands = append(m.e.Commands, api.Command{Op: api.OpTakeover, Nonce: api.Nonce{Lo: m.nonces}})
	}
	for range pick(t, "commands", 6) {
		switch n := m.natives[1+pick(t, "native", 3)]; {
		case rare(t, "intruder", 8):
			m.intrude()
		case !rare(t, "native", 2):
			m.clients[pick(t, "client", len(m.clients))].act()
		case m.s.session(n.id) == nil:
			m.open(n, choose(t, "ttl", 20*api.Second, 3*api.Second))
		case m.s.session(n.id).waiting > 0 && !rare(t, "stays connected", 3):
			m.disconnect(n)
		default:
			m.e.Commands = append(m.e.Commands, m.nativeCommand(n))
		}
	}
	if m.guarded && rare(t, "mirror", 3) {
		m.mirror()
	}
	m.apply()
	for len(m.late) > 0 && !rare(t, "slow answer", 4) {
		deliver := m.late[0]
		m.late = m.late[1:]
		deliver()
		m.checkHolders()
	}
}

// disconnect ends a session's connection, unless it has none.
func (m *mixture) disconnect(n *native) {
	if m.s.disconnectionOf(n.id) == nil {
		m.nonces += 2
		m.e.Commands = append(m.e.Commands,
			api.Command{
				Op: api.OpAttach, Session: n.id, Secret: api.Secret{1}, Nonce: api.Nonce{Lo: m.nonces - 1},
			},
			api.Command{Op: api.OpDisconnect, Nonce: api.Nonce{Lo: m.nonces}, For: n.id, Proof: m.nonces - 1})
	}
}

func (m *mixture) nativeCommand(n *native) api.Command {
	t := m.t
	switch pick(t, "op", 20) {
	case 15, 16:
		return m.freeze(n)
	case 17, 18, 19:
		return m.guest(n)
	case 12, 13, 14:
		return m.conversion(n)
	case 0, 1, 2:
		c := n.command(api.OpAcquire)
		c.Specs, c.Owner = m.h.randomSpecs(), choose(t, "owner", "", "o")
		c.Wait, c.MaxHold = choose(t, "wait", api.Forever, api.Forever, 4*api.Second, 0), choose(t, "max", 0, 0, api.Second)
		c.Detect = rare(t, "detect", 2)
		if c.Detect {
			for _, g := range m.s.grantsOf(n.id) {
				c.Within = append(c.Within, api.GrantRef{Session: n.id, Grant: g.id, Proof: m.s.session(n.id).secret.Proof()})
			}
			c.Within = c.Within[:min(len(c.Within), api.WithinMax)]
		}
		c.Notify = rare(t, "notify", 4)
		if c.Notify {
			return c
		}
		if rare(t, "cache", 3) {
			c.Specs = c.Specs[:1]
			c.MaxHold = 0
			c.Cache = api.BlockMin
		} else if rare(t, "for none", 4) {
			c.Behalf, c.MaxHold = api.BehalfNobody, 4*api.Second
			c.Nonce = choose(t, "key", api.Nonce{}, api.Nonce{Lo: 1}, api.Nonce{Lo: 2}.Remembered(),
				api.Nonce{Lo: 3}.Remembered())
		}
		return c
	case 3, 4, 5, 6:
		c := n.command(api.OpRelease)
		if all := m.s.grantsOf(n.id); len(all) > 0 {
			c.Grant = all[pick(t, "grant", len(all))].id
		} else if all := m.s.grantsOf(api.ReservedSession); len(all) > 0 { // possibly a key's, which must survive
			g := all[pick(t, "grant", len(all))]
			c.Grant = g.id
			c.Behalf = api.BehalfNobody
			c.Specs = []api.LockSpec{{Name: g.name}}
		}
		return c
	case 7:
		c := n.command(api.OpAbandon)
		c.Target = max(1, c.Seq-min(c.Seq, 1+api.Seq(pick(t, "target", 6))))
		return c
	case 8:
		if rare(t, "close", 3) {
			return n.command(api.OpClose)
		}
		fallthrough
	default:
		c := n.command(0)
		m.h.randomForeign(&c)
		return c
	}
}

// conversion changes the mode of a grant, mostly one of the session itself. Its client gives some
// of them up.
func (m *mixture) conversion(n *native) api.Command {
	t := m.t
	all := m.s.grantsOf(n.id)
	if len(all) == 0 || rare(t, "sessionless", 6) {
		all = m.s.grantsOf(api.ReservedSession)
	}
	if len(all) == 0 || rare(t, "give up", 4) {
		c := n.command(api.OpAbandon)
		c.Target = max(1, c.Seq-min(c.Seq, 1+api.Seq(pick(t, "target", 3))))
		return c
	}
	g := all[pick(t, "grant", len(all))]
	c := n.command(api.OpAcquire)
	c.Converts, c.Wait = g.id, choose(t, "wait", api.Forever, 4*api.Second, 0)
	if g.session == api.ReservedSession {
		c.Behalf, c.Nonce = api.BehalfNobody,
			choose(t, "key", api.Nonce{}, api.Nonce{Lo: 1}, api.Nonce{Lo: 2}.Remembered(), api.Nonce{Lo: 3}.Remembered())
	}
	mode := choose(t, "mode", api.Exclusive, api.Exclusive, api.Shared)
	for _, row := range m.s.namesOf(g.session, g.id) {
		c.Specs = append(c.Specs, api.LockSpec{Name: row.name, Kind: api.KindLock, Mode: mode})
	}
	return c
}

// mirror guards names, or writes the keys of guarded ones.
func (m *mixture) mirror() {
	m.nonces++
	if rare(m.t, "guard", 4) {
		c := api.Command{Op: api.OpGuard, Nonce: api.Nonce{Lo: m.nonces}}
		if rare(m.t, "something", 2) {
			c.Specs = []api.LockSpec{{Name: "a"}}
		}
		m.e.Commands = append(m.e.Commands, c)
		return
	}
	var first *waiter
	m.s.walkQueue(new(queueProbe), m.name("a"), func(e *queueEntry) bool {
		first = e.waiter
		return !m.s.lines.Has(e)
	})
	if first != nil && m.s.Now() > 0 {
		m.e.Commands = append(m.e.Commands, api.Command{
			Op: api.OpConfirm, Nonce: api.Nonce{Lo: m.nonces}, Specs: []api.LockSpec{{Name: m.name("a")}}, Turn: first.turn,
			Since: m.s.Now(), MaxHold: 4 * api.Second,
		})
	}
}

// intrude sends a transaction that no lock client would send. It only changes what is its own.
func (m *mixture) intrude() {
	t := m.t
	lease := keyspace.LeaseID(7 + pick(t, "lease", 2))
	if rare(t, "lease", 3) {
		m.send(&keyspace.Request{
			Kind: choose(t, "kind", keyspace.Grant, keyspace.Revoke), Lease: lease, TTL: 5,
		}, func(*keyspace.Response) {})
		return
	}
	name := m.name(choose(t, "name", "a", "b"))
	mine := keyspace.Interval{Key: name + "/" + strconv.Itoa(int(lease))}
	r := &keyspace.Request{Kind: keyspace.Transact}
	if rare(t, "wants the name", 2) {
		r.Txn.If = ifAbsent(name)
		r.Txn.Then = append(r.Txn.Then, keyspace.Op{Interval: keyspace.Interval{Key: name}, Kind: keyspace.Put, Lease: lease})
	}
	for range pick(t, "ops", 5) {
		put := keyspace.Op{Interval: mine, Kind: keyspace.Put, Lease: lease, WithPrevious: rare(t, "previous", 2)}
		other := put
		other.Key = name + choose(t, "key", "/x", "/lockd-g1", "/lockd-w1")
		r.Txn.Then = append(r.Txn.Then, choose(t, "op", put, other, keyspace.Op{Interval: mine, Kind: keyspace.Delete},
			get(keyspace.Interval{Key: name + "/", End: name + "0"}, keyspace.Range{Limit: 2})))
	}
	slices.SortStableFunc(r.Txn.Then, func(a, b keyspace.Op) int { return pick(t, "order", 3) - 1 })
	m.send(r, func(*keyspace.Response) {})
}

// apply applies the entry to the state machine and its replica, delivers the responses, and checks
// everything.
func (m *mixture) apply() {
	t := m.t
	m.index++
	m.e.Term, m.e.Now = m.term, m.clock
	out := slices.Clone(m.s.Apply(m.index, m.term, &m.e))
	if rare(t, "restore", 10) {
		m.replica = restored(t, m.replica)
	}
	m.replica.budget = m.s.budget
	if err := DecodeEntry(encodeEntry(&m.e), &m.scratch); err != nil {
		t.Fatalf("decode %+v: %v", m.e, err)
	}
	if again := m.replica.Apply(m.index, m.term, &m.scratch); !slices.Equal(out, again) ||
		!bytes.Equal(snapshot(t, m.s), snapshot(t, m.replica)) {
		t.Fatalf("the replica differs after %+v", m.e)
	}
	if err := m.s.Check(); err != nil {
		t.Fatalf("got %v\n%s\nwant no error", err, m.text())
	}
	if err := m.recalls.check(m.s, m.e.Commands, out); err != nil {
		t.Fatalf("got %v\n%s\nwant no error", err, m.text())
	}
	m.follow()
	m.checkTokens()
	for i := range out {
		m.receive(&out[i])
	}
	m.checkHolders()
	clear(m.answers)
	m.e.Commands = m.e.Commands[:0]
}

func (m *mixture) receive(o *api.Outcome) {
	for _, n := range m.natives {
		if n.id == o.Key.Session {
			n.seen = max(n.seen, o.Event)
		}
	}
	then := m.answers[o.Pos]
	if o.Kind != api.OutcomeResponse || then == nil {
		return
	}
	a, err := DecodeKeyspaceResponse(o.Result.Body)
	if err != nil || o.Result.Status != api.StatusOK {
		m.t.Fatalf("answer %+v: %v", o, err)
	}
	m.late = append(m.late, func() { then(a) })
}

// follow applies the events of the last entry to the known keys.
func (m *mixture) follow() {
	last := m.last
	for _, e := range m.s.Keyspace().Changes() {
		if e.Revision <= m.last || e.Revision < last || e.Revision > keyspace.Revision(m.s.LastToken()) {
			m.t.Fatalf("an event of revision %d comes after %d; the latest is %d", e.Revision, last, m.s.LastToken())
		}
		last = e.Revision
		if m.keys[e.Key()] != e.Before {
			m.t.Fatalf("event %+v of %q does not follow the one before", e, e.Key())
		}
		m.keys[e.Key()] = e.Pair
		if e.Pair == nil {
			delete(m.keys, e.Key())
		}
	}
	m.last = last
	n := 0
	m.s.Keyspace().Pairs(func(p *keyspace.Pair) bool {
		n++
		if m.keys[p.Key] != p {
			m.t.Fatalf("no event has told of %+v", p)
		}
		return true
	})
	if n != len(m.keys) {
		m.t.Fatalf("%d keys, and %d after all events", n, len(m.keys))
	}
}

// checkTokens notes new tokens, which must be higher than what earlier holders have seen.
func (m *mixture) checkTokens() {
	m.s.grants.Ascend(func(g *grant) bool {
		if g.kind != holderKey && g.token > m.tokens[g.name] {
			if keyspace.Revision(g.token) <= m.seen[g.name] {
				m.t.Fatalf("%q has token %d after a holder has seen revision %d", g.name, g.token, m.seen[g.name])
			}
			m.tokens[g.name] = g.token
		}
		return true
	})
}

// acquired is called when a client considers itself the holder.
func (m *mixture) acquired(c *etcdClient, at keyspace.Revision) {
	m.t.Logf("%q holds at revision %d", c.key, at)
	if !c.believes() {
		return
	}
	if at <= m.seen[c.name] || at < keyspace.Revision(m.tokens[c.name]) {
		m.t.Fatalf("%q sees revision %d as the holder; earlier holders had %d and token %d",
			c.key, at, m.seen[c.name], m.tokens[c.name])
	}
	m.seen[c.name] = at
}

// checkHolders checks that no other client holds a lock that an etcd client considers its own.
func (m *mixture) checkHolders() {
	holder := map[string]*etcdClient{}
	for _, c := range m.clients {
		if !c.believes() {
			continue
		}
		if other := holder[c.name]; other != nil {
			m.t.Fatalf("both %q and %q hold %q\n%s", c.key, other.key, c.name, m.text())
		}
		holder[c.name] = c
	}
	m.s.grants.Ascend(func(g *grant) bool {
		c := holder[g.name]
		if m.s.lock(g.name).kind == api.KindPrefix {
			c = holder[m.name("a")]
		}
		if c != nil && g.owner != c.key {
			m.t.Fatalf("both %q and session %d, owner %q, hold %q\n%s", c.key, g.session, g.owner, g.name, m.text())
		}
		return true
	})
}

func (m *mixture) text() string {
	m.h.s = m.s
	text := m.h.stateText()
	m.s.Keyspace().Pairs(func(p *keyspace.Pair) bool {
		text += "\n" + p.Key + " made " + strconv.Itoa(int(p.Created)) + " lease " + strconv.FormatInt(int64(p.Lease), 16)
		return true
	})
	return text
}

// finish makes all but the etcd clients leave. Each of those must then get its lock.
func (m *mixture) finish() {
	m.e.Commands = append(m.e.Commands, api.Command{Op: api.OpGuard, Nonce: api.Nonce{Hi: 1}})
	for _, n := range m.natives[1:] {
		if m.s.session(n.id) != nil {
			m.e.Commands = append(m.e.Commands, n.command(api.OpClose))
		}
	}
	for g := range m.s.grants.Ascend {
		if g.kind == holderValue {
			c := m.natives[0].command(api.OpWrite)
			c.Writes = []api.Write{{Name: g.name, Token: g.token, Kind: api.WriteDelete}}
			m.e.Commands = append(m.e.Commands, c)
		}
	}
	m.clock = m.clock.Add(20 * api.Second) // the leases of intruders and of dead clients end
	for _, c := range m.clients {
		c.busy = false
	}
	m.late = nil
	m.apply()
	m.late = nil
	for _, c := range m.clients {
		c.restart()
	}
	got := map[*etcdClient]bool{}
	for round := 0; len(got) < len(m.clients); round++ {
		if round > 100 {
			m.t.Fatalf("%d of %d clients got their lock\n%s", len(got), len(m.clients), m.text())
		}
		for _, c := range m.clients {
			switch {
			case got[c]:
			case c.holds:
				got[c] = true
				c.release()
			case !c.busy:
				c.next()
			}
		}
		m.apply()
		for _, deliver := range m.late {
			deliver()
		}
		m.late = nil
	}
}
