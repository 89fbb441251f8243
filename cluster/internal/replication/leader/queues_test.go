package leader

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// One client sends enough expensive commands to fill ten entries. Another client's later commands
// still land in one of the first entries, and every command takes effect once.
func TestCostlyCommandsDoNotDelayOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const costly, cheap = 500, 50
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		r.openSessions(2, api.Hour)
		first := r.machine.View().LastToken()
		before := len(r.committed())
		blocked := make(chan struct{})
		r.setGate(func() error { <-blocked; return nil })
		r.Inbox.putCommand(clustertest.Renewal(2, 1))
		var puts []keyspace.Op
		for k := range keyspace.OpsMax / 2 {
			puts = append(puts, keyspace.Op{Kind: keyspace.Put, Interval: keyspace.Interval{Key: strconv.Itoa(k)}},
				keyspace.Op{
					Kind: keyspace.Get, Interval: keyspace.Interval{Key: "0", End: "a"}, Range: keyspace.Range{CountOnly: true},
				})
		}
		body := fsm.AppendKeyspaceRequest(nil, &keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: puts}})
		for i := range costly {
			r.Inbox.putCommand(&api.Command{
				Op: api.OpKeyspace, Session: 1, Seq: api.Seq(i + 1), Mark: 1, Body: string(body),
			})
		}
		for i := range cheap {
			r.Inbox.putCommand(&api.Command{
				Op: api.OpAcquire, Session: 2, Seq: api.Seq(i + 1), Mark: 1,
				Specs: []api.LockSpec{{Name: "n" + strconv.Itoa(i), Kind: api.KindLock, Mode: api.Exclusive}},
			})
		}
		synctest.Wait()
		held, entries := []uint32{}, 0
		r.setGate(func() error {
			r.machine.Look(0, func(v fsm.BriefView) {
				v.Sessions(1, 1, func(g api.SessionSummary) { held = append(held, g.Holds) })
			})
			entries++
			return nil
		})
		close(blocked)
		synctest.Wait()
		if err := r.end(); err != errDeposed {
			t.Errorf("got %v; want %v", err, errDeposed)
		}
		if got := r.machine.View().LastToken() - first; got != costly+cheap {
			t.Errorf("%d commands had effect, want %d", got, costly+cheap)
		}
		if got := r.machine.Counts(); got.Grants != cheap || got.StepsMax > 3*fsm.StepsMax/2 {
			t.Errorf("%d names are held, want %d; an entry took %d steps", got.Grants, cheap, got.StepsMax)
		}
		if len(held) < 6 || held[5] != cheap {
			t.Errorf("the other client's locks before each entry: %v", held)
		}
		commands := 0
		for _, e := range r.committed()[before:] {
			commands += len(e.Commands)
		}
		if most := 3 * (costly + cheap); commands > most {
			t.Errorf("%d commands in %d entries, want at most %d", commands, entries, most)
		}
	})
}

// Forty busy clients have cheap commands for many entries. Most commands are written to the log
// once, and nothing is left in the queues.
func TestHighLoadIsWrittenOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const sessions, each = 40, 1000
		r := newTestProposer(t, clustertest.Clock())
		r.start()
		r.openSessions(sessions, api.Hour)
		before := len(r.committed())
		blocked := make(chan struct{})
		r.setGate(func() error { <-blocked; return nil })
		for i := range sessions * each {
			r.Inbox.putCommand(&api.Command{
				Op: api.OpAcquire, Session: api.SessionID(i%sessions + 1), Seq: api.Seq(i/sessions + 1), Mark: 1,
				Specs: []api.LockSpec{{Name: strconv.Itoa(i), Kind: api.KindLock, Mode: api.Exclusive}},
			})
			if i < sessions {
				synctest.Wait() // fills the pipeline, so that no entry's size depends on scheduling
			}
		}
		close(blocked)
		synctest.Wait()
		_ = r.end()
		if got := r.machine.Counts().Grants; got != sessions*each {
			t.Errorf("%d locks are held, want %d", got, sessions*each)
		}
		if len(r.queues.bySource) > 0 || r.queues.bytes != 0 {
			t.Errorf("%d queues are left, with %d bytes", len(r.queues.bySource), r.queues.bytes)
		}
		commands := 0
		for _, e := range r.committed()[before:] {
			commands += len(e.Commands)
		}
		if most := 3 * sessions * each / 2; commands > most {
			t.Errorf("%d commands were written to the log, want at most %d", commands, most)
		}
	})
}

// write returns an etcd client's command.
func write(identity string, seq, size int) []byte {
	return api.AppendCommand(nil, &api.Command{
		Op: api.OpKeyspace, Session: 1, Seq: api.Seq(seq), Mark: 1, Identity: identity,
		Body: strings.Repeat("x", size+1),
	})
}

func (b *batch) addRaw(raw []byte) {
	b.raw = append(b.raw, raw...)
	b.items = append(b.items, item{end: len(b.raw)})
}

func testQueues() queues {
	return newQueues(func() {})
}

// Any client can name another's session in an attach. The command goes to the sender's queue, so a
// flood of them does not delay the session's owner.
func TestCommandsAreChargedToTheirSender(t *testing.T) {
	l := testQueues()
	for _, op := range []api.Op{api.OpAttach, api.OpRenew, api.OpAcquire, api.OpRelease, api.OpClose} {
		from := func(identity string, id api.SessionID) *queue {
			return l.of(api.AppendCommand(nil, &api.Command{Op: op, Session: id, Seq: 1, Identity: identity}))
		}
		if from("owner", 1) == from("stranger", 1) || from("owner", 1) == from("", 1) ||
			from("owner", 1) != from("owner", 2) {
			t.Errorf("%v: the queue depends on the session", op)
		}
	}
}

// runNext composes the next entry and runs as many commands as its step budget allows. It returns
// the commands that ran.
func (l *queues) runNext(t *testing.T, cost func(*api.Command) int) (ran []api.Command) {
	e := &proposal{batch: batch{raw: fsm.AppendEntryHeader(nil)}}
	start := len(e.raw)
	l.fill(e)
	all, _, err := fsm.DecodeCommands(e.raw[start:], nil, nil)
	if err != nil || len(all) == 0 {
		t.Fatalf("%d commands: %v", len(all), err)
	}
	for sum := 0; len(e.done.Costs) < len(all) && sum < entrySteps; {
		c := cost(&all[len(e.done.Costs)])
		sum += c
		e.done.Costs = append(e.done.Costs, c)
	}
	l.settle(e)
	return all[:len(e.done.Costs)]
}

// Three identities have commands of very different costs and sizes for many entries. Each gets an
// equal share of each entry, and a fourth, which needs less than its share, never waits.
func TestIdentitiesShareEntries(t *testing.T) {
	l := testQueues()
	costs := map[string]int{"cheap": 15, "medium": 600, "costly": 10_000, "large": 100, "little": 100}
	sizes := map[string]int{"large": 50_000}
	var all batch
	for i := range 20_000 {
		all.addRaw(write("cheap", i+1, 0))
	}
	for i := range 500 {
		all.addRaw(write("medium", i+1, 0))
	}
	for i := range 50 {
		all.addRaw(write("costly", i+1, 0))
		all.addRaw(write("large", i+1, sizes["large"]))
	}
	l.add(&all)
	const entries = 12
	used := map[string]int{}
	for n := range entries {
		var one batch
		one.addRaw(write("little", n+1, 0))
		l.add(&one)
		for _, c := range l.runNext(t, func(c *api.Command) int { return costs[c.Identity] }) {
			used[c.Identity] += max(costs[c.Identity], sizeCost(len(c.Body)))
		}
		if n > 1 && used["little"] < n*costs["little"] {
			t.Errorf("after %d entries, %d of the commands that come one at a time have run",
				n+1, used["little"]/costs["little"])
		}
	}
	for _, identity := range []string{"cheap", "medium", "costly", "large"} {
		if part := used[identity]; part < entries*entrySteps/6 || part > entries*entrySteps/3 {
			t.Errorf("%s got %d steps of %d; want a sixth to a third: %v", identity, part, entries*entrySteps, used)
		}
	}
}

// One client sends more than there is room for. Only its own commands are dropped.
func TestFullQueuesDropTheirOwnCommands(t *testing.T) {
	l, dropped := testQueues(), 0
	l.onFull = func() { dropped++ }
	const size, sent = 100_000, 1000
	for round := range 2 { // what has left the queue makes room
		for i := range sent {
			var one batch
			one.addRaw(write("a", i+1, size))
			l.add(&one)
		}
		var others batch
		others.addRaw(write("b", 1, size))
		others.addRaw(write("c", 1, size))
		l.add(&others)
		if want := sent - waitingBytesMax/size; dropped < want-3 || dropped > want+3 {
			t.Errorf("round %d: %d commands were dropped, want about %d", round, dropped, want)
		}
		ran := ""
		for dropped = 0; l.waiting > 0; {
			for _, c := range l.runNext(t, func(*api.Command) int { return 1 }) {
				ran += c.Identity
			}
		}
		if !strings.Contains(ran[:4], "b") || !strings.Contains(ran[:4], "c") || l.bytes != 0 {
			t.Errorf("round %d: %.10s, and %d bytes are left", round, ran, l.bytes)
		}
	}
}

// Each entry holds more commands than its step budget allows. All run once, in order.
func TestCommandsKeepTheirOrder(t *testing.T) {
	l := testQueues()
	var all batch
	const sent = 100
	for i := range sent {
		all.addRaw(write("a", i+1, 0))
	}
	l.add(&all)
	var order []api.Seq
	for l.waiting > 0 {
		for _, c := range l.runNext(t, func(c *api.Command) int { return 1000 * int(c.Seq) }) {
			order = append(order, c.Seq)
		}
	}
	if len(order) != sent || !slices.IsSorted(order) {
		t.Errorf("got %v; want all %d commands in order", order, sent)
	}
}

// A queue's rank is what it has used, plus its recent average for each command in flight.
func TestQueueCost(t *testing.T) {
	l := testQueues()
	q := l.of(write("a", 1, 0))
	if q.expected() != fsm.CommandSteps {
		t.Errorf("a new queue expects %d steps", q.expected())
	}
	q.charge(fsm.CommandSteps + 10*recentCommands)
	q.inFlight = 2
	if want := fsm.CommandSteps + 10; q.expected() != want || q.total() != q.cost+2*want {
		t.Errorf("%+v expects %d steps, %d in total", q, q.expected(), q.total())
	}
}

// Idling earns no credit, and does not cancel a debt: only queues without one are forgotten.
func TestIdleQueues(t *testing.T) {
	l := testQueues()
	add := func(identity string, cost int) *queue {
		var b batch
		b.addRaw(write(identity, 1, 0))
		l.of(b.raw).cost = cost
		l.add(&b)
		return l.of(b.raw)
	}
	l.fill(new(proposal))
	add("lowest", 100).inFlight = 1000 // their expected cost does not count
	add("higher", 200)
	l.fill(new(proposal))
	if q := add("returning", 0); q.cost != 100 {
		t.Errorf("a returning queue starts at %d", q.cost)
	}
	l.of(write("even", 1, 0))
	l.of(write("debtor", 1, 0)).cost++
	l.fill(new(proposal))
	var kept []string
	for s := range l.bySource {
		kept = append(kept, s.identity)
	}
	slices.Sort(kept)
	if !slices.Equal(kept, []string{"debtor", "higher", "lowest", "returning"}) {
		t.Errorf("kept the queues of %q", kept)
	}
}

// A command is dropped only if all queues exceed the limit, and its own exceeds an equal share.
func TestQueueLimit(t *testing.T) {
	const limit = waitingBytesMax
	for _, c := range []struct{ all, own, want int }{
		{limit, limit, 1}, {limit + 1, limit / 2, 1}, {limit + 1, limit/2 + 1, 0},
	} {
		l := testQueues()
		var b batch
		b.addRaw(write("a", 1, 0))
		l.of(write("b", 1, 0))
		q := l.of(b.raw)
		l.bytes, q.bytes = c.all, c.own
		l.add(&b)
		size := c.want * (commandBytes + len(b.raw))
		if l.waiting != c.want || l.bytes != c.all+size || q.bytes != c.own+size {
			t.Errorf("%+v: %d commands, %d bytes in all, %d in its queue", c, l.waiting, l.bytes, q.bytes)
		}
	}
}

// Etcd requests of different kinds have different costs, so they do not share a queue.
func TestRequestKindsHaveTheirOwnQueues(t *testing.T) {
	l := testQueues()
	of := func(op api.Op, body string) *queue {
		return l.of(api.AppendCommand(nil, &api.Command{Op: op, Session: 1, Seq: 1, Body: body}))
	}
	if of(api.OpKeyspace, "a1") == of(api.OpKeyspace, "b1") || of(api.OpKeyspace, "a1") != of(api.OpKeyspace, "a2") {
		t.Error("the queue does not depend on the kind alone")
	}
}

// Commands that an entry had no steps for are requeued in order, even if they bypassed the queues.
func TestCommandsThatDidNotRun(t *testing.T) {
	p, e := NewProposer(Options{}), new(proposal)
	for seq := range 3 {
		p.arrived.addRaw(write("a", seq+1, seq))
	}
	p.compose(e)
	e.done.Costs = []int{entrySteps}
	p.queues.settle(e)
	ran := p.queues.runNext(t, func(*api.Command) int { return 1 })
	if len(ran) != 2 || ran[0].Seq != 2 || ran[1].Seq != 3 || len(p.queues.bySource)+p.queues.bytes != 0 {
		t.Errorf("ran %+v, with %d queues and %d bytes left", ran, len(p.queues.bySource), p.queues.bytes)
	}
}

// An entry is full when its commands' expected steps reach the budget, or at CommandsMax.
func TestFillStops(t *testing.T) {
	for expected, want := range map[int]int{entrySteps / 2: 2, 0: fsm.CommandsMax} {
		l, e := testQueues(), new(proposal)
		raw := api.AppendCommand(nil, clustertest.Renewal(1, 1))
		q := l.of(raw)
		q.recent = expected * recentCommands
		q.deferred = slices.Repeat([]command{{raw: raw}}, want)
		q.waiting = slices.Clone(q.deferred)
		l.fill(e)
		if len(e.items) != want {
			t.Errorf("%d commands of %d steps, want %d", len(e.items), expected, want)
		}
	}
}
