package fsm

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockd-io/lockd/fsm/api"
)

// TestClientProtocol runs well-behaved clients on a network that delays, duplicates, reorders and
// loses messages. Once every command has completed, the state has exactly the grants that the
// clients know of. Once they have released those, no holders or waiters remain. The test uses only
// what a client can see, not the model.
func TestClientProtocol(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := newNetwork(t)
		for range 1 + pick(t, "steps", 150) {
			n.step()
		}
		n.drain()
		n.compareGrants()
		n.each(func(c *client, seq api.Seq, a *clientAcquire) {
			if a.grant == 0 && !a.done {
				c.abandon(seq)
			}
		})
		n.drain() // undoing an upgrade restores the old grant
		n.compareGrants()
		n.each(func(c *client, seq api.Seq, a *clientAcquire) {
			if !a.done {
				c.release(seq)
			}
		})
		n.drain()
		if got := locksOf(n.s.View()); got != "" {
			t.Fatalf("left behind:\n%s", got)
		}
	})
}

// A network has the messages between the clients and the state machine.
type network struct {
	t        *rapid.T
	s        *State
	index    api.Index
	clients  []*client
	commands []api.Command // to the state machine
	outcomes []api.Outcome // to the clients
}

// A client numbers, marks and acknowledges as the documentation says.
type client struct {
	network     *network
	session     api.SessionID
	next        api.Seq
	lastRenewal api.Seq
	outstanding map[api.Seq]api.Command // retried unchanged until they complete
	parked      map[api.Seq]bool
	acquires    map[api.Seq]*clientAcquire
	events      map[api.EventID]bool
	seen        api.EventID
}

// A clientAcquire is what a client knows of an acquire.
type clientAcquire struct {
	command  api.Command
	grant    api.GrantID
	released api.GrantID    // released after the abandon
	abandon  api.Seq        // seq of the abandon; then only the response to that counts
	done     bool           // it holds nothing, or its release is being retried
	converts *clientAcquire // the acquire that it converts
	changing bool           // unusable until its pending conversion ends
}

func newNetwork(t *rapid.T) *network {
	n := &network{t: t, s: New()}
	for i := range 3 {
		n.apply(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(i)}, TTL: api.TTLMax})
		n.clients = append(n.clients, &client{
			network: n, session: api.SessionID(i + 1), next: 1, outstanding: map[api.Seq]api.Command{},
			parked: map[api.Seq]bool{}, acquires: map[api.Seq]*clientAcquire{}, events: map[api.EventID]bool{},
		})
	}
	n.outcomes = nil
	return n
}

func (n *network) apply(commands ...api.Command) {
	n.index++
	n.outcomes = append(n.outcomes, n.s.Apply(n.index, 1, &Entry{Term: 1, Commands: commands})...)
	if err := n.s.Check(); err != nil {
		n.t.Fatalf("got %v; want no error", err)
	}
}

func (n *network) each(visit func(*client, api.Seq, *clientAcquire)) {
	for _, c := range n.clients {
		for _, seq := range slices.Sorted(maps.Keys(c.acquires)) {
			visit(c, seq, c.acquires[seq])
		}
	}
}

func (n *network) step() {
	c := n.clients[pick(n.t, "client", len(n.clients))]
	switch pick(n.t, "step", 13) {
	case 12:
		if seq := c.pickAcquire(func(a *clientAcquire) bool {
			return a.held() && a.command.Specs[0].Kind == api.KindLock
		}); seq != 0 {
			c.convert(c.acquires[seq])
		}
	case 0, 1:
		c.acquire()
	case 2:
		if seq := c.pickAcquire(func(a *clientAcquire) bool { return a.held() }); seq != 0 {
			c.release(seq)
		}
	case 3:
		if seq := c.pickAcquire(func(a *clientAcquire) bool {
			return a.grant == 0 && !a.done && a.abandon == 0 && !a.downgrades()
		}); seq != 0 {
			c.abandon(seq)
		}
	case 4:
		c.renew()
	case 5:
		for _, seq := range slices.Sorted(maps.Keys(c.outstanding)) {
			if rare(n.t, "again", 3) {
				n.commands = append(n.commands, c.outstanding[seq])
			}
		}
	case 6, 7, 8:
		n.deliverCommand(rare(n.t, "repeat", 3))
	default:
		n.deliverOutcome(rare(n.t, "lose", 4))
	}
}

// deliverCommand delivers a random command, and keeps a duplicate in flight if copied is true.
func (n *network) deliverCommand(copied bool) {
	if len(n.commands) == 0 {
		return
	}
	i := pick(n.t, "command", len(n.commands))
	c := n.commands[i]
	if !copied {
		n.commands = slices.Delete(n.commands, i, i+1)
	}
	n.apply(c)
}

// deliverOutcome delivers or loses a random outcome.
func (n *network) deliverOutcome(lost bool) {
	if len(n.outcomes) == 0 {
		return
	}
	i := pick(n.t, "outcome", len(n.outcomes))
	o := n.outcomes[i]
	n.outcomes = slices.Delete(n.outcomes, i, i+1)
	if !lost {
		n.clients[o.Key.Session-1].receive(&o)
	}
}

// drain resends everything until all commands have completed and are acknowledged.
func (n *network) drain() {
	for round := 0; ; round++ {
		for _, c := range n.clients {
			for _, seq := range slices.Sorted(maps.Keys(c.outstanding)) {
				n.commands = append(n.commands, c.outstanding[seq])
			}
			c.renew()
		}
		for len(n.commands) > 0 {
			n.deliverCommand(false)
		}
		for len(n.outcomes) > 0 {
			n.deliverOutcome(false)
		}
		if !slices.ContainsFunc(n.clients, func(c *client) bool { return len(c.outstanding) > 0 }) && round > 0 {
			return
		}
		if round > 20 {
			n.t.Fatalf("commands are never answered")
		}
	}
}

// compareGrants compares the grants that the clients know of with the state's, session by session.
func (n *network) compareGrants() {
	known, granted := map[api.SessionID][]api.GrantID{}, map[api.SessionID][]api.GrantID{}
	for _, c := range n.clients {
		for _, a := range c.acquires {
			if a.grant != 0 && !a.done {
				known[a.holder()] = append(known[a.holder()], a.grant)
			}
		}
	}
	for id := range api.SessionID(len(n.clients) + 1) {
		for _, g := range n.s.grantsOf(id) {
			granted[id] = append(granted[id], g.id)
		}
		slices.Sort(known[id])
		if !slices.Equal(known[id], granted[id]) {
			n.t.Fatalf("session %d: the clients know grants %v, the machine has %v", id, known[id], granted[id])
		}
	}
}

// held reports whether the client has the grant, and may use it.
func (a *clientAcquire) held() bool { return a.grant != 0 && !a.done && a.abandon == 0 && !a.changing }

// downgrades reports whether it is a downgrade, which cannot be undone.
func (a *clientAcquire) downgrades() bool {
	return a.converts != nil && a.command.Specs[0].Mode == api.Shared
}

// holder is the session that the grant belongs to.
func (a *clientAcquire) holder() api.SessionID {
	if a.command.Behalf == api.BehalfSelf {
		return a.command.Session
	}
	return a.command.For
}

func (c *client) send(m api.Command) api.Seq {
	m.Session = c.session
	m.Seq = c.next
	m.Seen = c.seen
	m.Mark = c.next
	for seq := range c.outstanding {
		if !c.parked[seq] {
			m.Mark = min(m.Mark, seq)
		}
	}
	c.next++
	c.outstanding[m.Seq] = m
	c.network.commands = append(c.network.commands, m)
	return m.Seq
}

func (c *client) acquire() {
	m := api.Command{
		Op: api.OpAcquire, Wait: choose(c.network.t, "wait", api.Forever, api.Forever, 0),
		Owner: choose(c.network.t, "owner", "", "o"),
	}
	m.Specs = append(m.Specs, c.want(choose(c.network.t, "name", "a", "b", "p")))
	if rare(c.network.t, "other", 2) {
		m.Specs = append(m.Specs, c.want("other"))
	}
	switch to := api.SessionID(pick(c.network.t, "behalf", 8)); {
	case to == 0:
		m.Behalf, m.MaxHold = api.BehalfNobody, api.MaxHoldMax
	case to <= 3 && to != c.session:
		m.Behalf, m.For = api.BehalfAnother, to
	}
	seq := c.send(m)
	c.acquires[seq] = &clientAcquire{command: c.outstanding[seq]}
}

// convert sends a request that converts a grant.
func (c *client) convert(of *clientAcquire) {
	m := api.Command{
		Op: api.OpAcquire, Wait: choose(c.network.t, "wait", api.Forever, api.Forever, 0), Converts: of.grant,
		Specs:  slices.Clone(of.command.Specs),
		Behalf: of.command.Behalf, For: of.command.For,
	}
	mode := choose(c.network.t, "mode", api.Exclusive, api.Exclusive, api.Shared)
	for i := range m.Specs {
		m.Specs[i].Mode = mode
	}
	seq := c.send(m)
	of.changing = true
	c.acquires[seq] = &clientAcquire{command: c.outstanding[seq], converts: of}
}

// want returns a random want for a name; p is a semaphore.
func (c *client) want(name string) api.LockSpec {
	if name == "p" {
		return api.LockSpec{
			Name: name, Kind: api.KindSemaphore, Mode: api.Counted, Permits: choose[api.Permits](c.network.t, "permits", 1, 2),
			Limit: 3,
		}
	}
	return api.LockSpec{
		Name: name, Kind: api.KindLock, Mode: choose(c.network.t, "mode", api.Exclusive, api.Shared), Permits: 0, Limit: 0,
	}
}

func (c *client) release(seq api.Seq) {
	a := c.acquires[seq]
	a.done = true
	c.releaseGrant(a, a.grant)
}

func (c *client) releaseGrant(a *clientAcquire, g api.GrantID) {
	m := api.Command{Op: api.OpRelease, Grant: g, Void: a.abandon != 0, Behalf: a.command.Behalf, For: a.command.For}
	if m.Behalf != api.BehalfSelf {
		m.Specs = a.command.Specs[:1]
	}
	c.send(m)
}

func (c *client) abandon(seq api.Seq) {
	if a := c.acquires[seq]; a.abandon == 0 {
		a.abandon = c.send(api.Command{Op: api.OpAbandon, Target: seq})
	}
}

func (c *client) renew() {
	c.lastRenewal++
	c.network.commands = append(c.network.commands, api.Command{
		Op: api.OpRenew, Session: c.session, Seq: c.lastRenewal, Seen: c.seen,
	})
}

// pickAcquire returns the seq of a random acquire for which match is true, or 0.
func (c *client) pickAcquire(match func(*clientAcquire) bool) api.Seq {
	var all []api.Seq
	for _, seq := range slices.Sorted(maps.Keys(c.acquires)) {
		if match(c.acquires[seq]) {
			all = append(all, seq)
		}
	}
	if len(all) == 0 {
		return 0
	}
	return all[pick(c.network.t, "which", len(all))]
}

// receive handles an outcome. Events arrive in any order and more than once; the client
// acknowledges those before the first gap.
func (c *client) receive(o *api.Outcome) {
	if o.Event != 0 {
		c.events[o.Event] = true
		for c.events[c.seen+1] {
			c.seen++
		}
		c.acquireEnded(o.Key.Seq, &o.Result)
		return
	}
	if o.Kind != api.OutcomeResponse {
		c.network.t.Fatalf("s%d: got %+v; want a response", c.session, o)
	}
	m, open := c.outstanding[o.Key.Seq]
	if o.Key.Class != api.ClassSeq || !open {
		return
	}
	switch {
	case m.Op == api.OpAcquire && o.Result.Status == api.StatusQueued:
		delete(c.outstanding, m.Seq)
		c.parked[m.Seq] = true
	case m.Op == api.OpAcquire:
		delete(c.outstanding, m.Seq)
		c.acquireEnded(m.Seq, &o.Result)
	case m.Op == api.OpRelease && m.Behalf != api.BehalfSelf && o.Result.Status == api.StatusNotHeld:
		// The abandon has released it.
		delete(c.outstanding, m.Seq)
	case o.Result.Status != api.StatusOK:
		c.network.t.Fatalf("s%d#%d %v: got %v; want StatusOK", c.session, m.Seq, m.Op, o.Result.Status)
	case m.Op == api.OpAbandon:
		delete(c.outstanding, m.Seq)
		a := c.acquires[m.Target]
		a.done = true
		delete(c.outstanding, m.Target) // the response no longer matters
	default:
		delete(c.outstanding, m.Seq)
	}
}

// acquireEnded records the result of an acquire, once. If the acquire was abandoned, only the
// answer to the abandon counts.
func (c *client) acquireEnded(seq api.Seq, r *api.Result) {
	a := c.acquires[seq]
	// The state machine finds a grant on behalf of another session only by the response and the
	// event. A renewal that acknowledges them may arrive before the abandon.
	if a.command.Behalf != api.BehalfSelf && a.abandon != 0 && r.Status == api.StatusOK && a.released != r.Grant {
		a.released = r.Grant
		c.releaseGrant(a, r.Grant)
	}
	if a.done || a.abandon != 0 || a.grant != 0 {
		return
	}
	delete(c.outstanding, seq)
	if a.converts != nil {
		a.converts.changing, a.converts.done = false, r.Status == api.StatusOK
	}
	switch r.Status {
	case api.StatusOK:
		a.grant = r.Grant
	case api.StatusBusy, api.StatusModeConflict, api.StatusDeadlock:
		a.done = true
	default:
		c.network.t.Fatalf("s%d#%d: got %v; want a status that ends an acquire", c.session, seq, r.Status)
	}
}

// A timeline applies one command per entry, each time to a state restored from a snapshot.
type timeline struct {
	t *testing.T
	s *State
}

func (l *timeline) at(now api.Duration, c api.Command, want api.Status) {
	l.t.Helper()
	l.s = restored(l.t, l.s)
	for _, o := range l.s.Apply(l.s.Applied()+1, 1, &Entry{Term: 1, Now: api.Instant(now), Commands: []api.Command{c}}) {
		if o.Kind == api.OutcomeResponse && o.Result.Status != want {
			l.t.Fatalf("%v: got %v, want %v", c.Op, o.Result.Status, want)
		}
	}
	if err := l.s.Check(); err != nil {
		l.t.Fatal(err)
	}
}

func clientOpen(n byte, ttl api.Duration) api.Command {
	return api.Command{
		Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(n)}, Secret: api.Secret{n}, TTL: ttl, Identity: "client",
	}
}

func saltedAcquire(id api.SessionID, seq api.Seq, name string, wait api.Duration, salt uint32) api.Command {
	c := api.Command{
		Op: api.OpAcquire, Session: id, Seq: seq, Mark: 1, Wait: wait,
		Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
	}
	c.Salt = salt + 1
	return c
}

//fault:copied-session-frees-its-locks
func TestCopiedSessionKeepsItsLocksUntilItExpires(t *testing.T) {
	l := timeline{t, New()}
	l.at(0, clientOpen(1, 10*api.Second), api.StatusOK)
	l.at(0, clientOpen(2, api.Hour), api.StatusOK)
	l.at(0, saltedAcquire(2, 1, "awaited", 0, 0), api.StatusOK)
	l.at(0, saltedAcquire(1, 1, "awaited", api.Forever, 0), api.StatusQueued)
	l.at(0, saltedAcquire(1, 2, "held", 0, 7), api.StatusOK)
	l.at(0, saltedAcquire(1, 2, "held", 0, 7), api.StatusOK)
	l.at(0, saltedAcquire(1, 2, "held", 0, 8), api.StatusSeqReused)

	l.at(9*api.Second, api.Command{Op: api.OpRenew, Session: 1, Seq: 1}, api.StatusSessionGone)
	l.at(9*api.Second, api.Command{Op: api.OpClose, Session: 1, Seq: 3}, api.StatusSessionGone)
	l.at(9*api.Second, clientOpen(1, 10*api.Second), api.StatusSessionGone)
	l.at(9*api.Second, api.Command{Op: api.OpRelease, Session: 2, Seq: 2, Grant: 1}, api.StatusOK)
	l.at(9*api.Second, saltedAcquire(2, 3, "awaited", 0, 0), api.StatusOK)
	l.at(9*api.Second, saltedAcquire(2, 4, "held", 0, 0), api.StatusBusy)
	l.at(10*api.Second, saltedAcquire(2, 5, "held", 0, 0), api.StatusOK)
}

func TestCopyDoesNotGetTheGrantOfAnEvent(t *testing.T) {
	l := timeline{t, New()}
	l.at(0, clientOpen(1, api.Hour), api.StatusOK)
	l.at(0, clientOpen(2, api.Hour), api.StatusOK)
	l.at(0, saltedAcquire(2, 1, "x", 0, 0), api.StatusOK)
	l.at(0, saltedAcquire(1, 1, "x", api.Forever, 7), api.StatusQueued)
	l.at(0, api.Command{Op: api.OpRenew, Session: 1, Seq: 1, Mark: 2}, api.StatusOK)
	l.at(0, api.Command{Op: api.OpClose, Session: 2, Seq: 2}, api.StatusOK)
	l.at(0, saltedAcquire(1, 1, "x", api.Forever, 8), api.StatusOldSeq)
}

//fault:ended-session-opens-again
func TestEndedSessionDoesNotOpenAgain(t *testing.T) {
	l := timeline{t, New()}
	closed := clientOpen(1, api.Hour)
	expired := clientOpen(2, api.Second)
	forced := clientOpen(3, api.Hour)
	for _, open := range []api.Command{closed, expired, forced} {
		l.at(0, open, api.StatusOK)
	}
	l.at(api.Second, api.Command{Op: api.OpForce, Session: 1, Seq: 1, For: 3}, api.StatusOK)
	l.at(api.Second, api.Command{Op: api.OpClose, Session: 1, Seq: 2}, api.StatusOK)
	for _, open := range []api.Command{closed, expired, forced} {
		l.at(TombstoneTTL, open, api.StatusSessionGone)
	}
	closed.Secret[0]++ // another client's request
	l.at(TombstoneTTL, closed, api.StatusOK)
	l.at(TombstoneTTL+api.Second, expired, api.StatusOK)
}
