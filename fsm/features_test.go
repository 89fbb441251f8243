package fsm

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/keyspace"
)

// TestFeaturesTogether mixes jobs, prefix locks, guests, disconnects and yielding with any-of,
// re-entry, conversions, guarded names and etcd keys and, for half of the seeds, with recalls and
// cached grants. After each entry the invariants must hold, a recallChecker must accept the
// outcomes, and a replica that was restored just before it must agree, even on the steps. At the
// end all holds end, and every waiter must be served.
func TestFeaturesTogether(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*blendSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			b := newBlend(t, seed)
			b.caching = seed%2 == 1
			b.s.jobBytesMax, b.guarding, b.etcd = anyOf(b, 2500, JobBytesMax), b.oneIn(4), b.oneIn(3)
			for range 120 {
				b.apply(anyOf(b, 0, 0, 0, 300*Millisecond, Second, 3*Second), b.commands()...)
			}
			b.drain()
		})
	}
}

// TestGatesWithEtcdClients concentrates on what is rare in TestFeaturesTogether: multi-lock waiters
// that pass gates and lose their right to, in queues that etcd clients see.
func TestGatesWithEtcdClients(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*blendSeeds * 2) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			b := newBlend(t, seed)
			b.crossing = true
			for range 40 {
				b.apply(anyOf(b, 0, 0, Second), b.commands()...)
			}
			b.drain()
		})
	}
}

func (b *blend) crossingCommand(n *native) Command {
	c := n.command(OpAcquire)
	if b.oneIn(3) {
		b.etcdKey(&c)
		return c
	}
	c.Owner, c.Wait, c.Detect = fmt.Sprint(c.Seq), Forever, b.oneIn(4)
	c.Specs = []LockSpec{{Name: anyOf(b, "a/x", "a/b/x", "a/b/y"), Kind: KindLock, Mode: Exclusive}}
	if b.oneIn(3) {
		c.Specs = prefixSpec(anyOf(b, "a/", "a/b/"))
	} else if g, held := b.s.grants.Max(); held {
		c.Within = []GrantRef{{Session: g.session, Grant: g.id, Proof: Secret{1}.Proof()}}
	}
	if !b.oneIn(4) {
		c.Specs = append(c.Specs, LockSpec{Name: "z", Kind: KindLock, Mode: Exclusive})
	}
	return c
}

var blendSeeds = flag.Int("blends", 48, "the number of seeds for TestFeaturesTogether")

// A blend generates commands from a seed.
type blend struct {
	*rand.Rand
	t              *testing.T
	s              *State
	natives        [6]native
	nonces         uint64
	guarding, etcd bool
	caching        bool
	crossing       bool
	recalls        *recallChecker
}

func newBlend(t *testing.T, seed uint64) *blend {
	b := &blend{t: t, Rand: rand.New(rand.NewPCG(seed, 0)), s: New(), recalls: newRecallChecker()}
	b.s.Watch(true)
	if b.oneIn(3) {
		b.s.budget.entry, b.s.budget.backlog, b.s.budget.command = 0, 1+b.IntN(60), b.IntN(60)
	}
	return b
}

func anyOf[T any](b *blend, all ...T) T { return all[b.IntN(len(all))] }

func (b *blend) oneIn(n int) bool { return b.IntN(n) == 0 }

func (b *blend) nonce() Nonce {
	b.nonces++
	return Nonce{Lo: b.nonces}
}

func (b *blend) name() string {
	return anyOf(b, "a/", "a/b/", "a/x", "a/x", "a/b/x", "a/p", "z", "z", "y/", "y/x")
}

func (b *blend) apply(passed Duration, all ...Command) {
	for i := range all {
		if ss := b.s.session(all[i].Session); ss != nil && all[i].Op != OpResume {
			all[i].Incarnation = ss.incarnation
		}
	}
	s, replica := b.s, restored(b.t, b.s)
	replica.budget, replica.jobBytesMax = s.budget, s.jobBytesMax
	e, decoded := &Entry{Now: s.now.Add(passed), Commands: all}, new(Entry)
	if err := DecodeEntry(encodeEntry(e), decoded); err != nil {
		b.t.Fatal(err)
	}
	again, out := replica.Apply(s.applied+1, 0, decoded), s.Apply(s.applied+1, 0, e)
	if !slices.Equal(out, again) || s.steps != replica.steps || !bytes.Equal(snapshot(b.t, s), snapshot(b.t, replica)) {
		b.fail("the replica differs after %+v", all)
	}
	if err := s.Check(); err != nil {
		b.fail("%v after %+v", err, all)
	}
	if err := b.recalls.check(s, all, out); err != nil {
		b.fail("%v after %+v", err, all)
	}
}

func (b *blend) fail(format string, args ...any) {
	var state strings.Builder
	printState(&state, b.s)
	b.t.Fatalf("%s\n%s", fmt.Sprintf(format, args...), &state)
}

func (b *blend) commands() (all []Command) {
	for range 1 + b.IntN(3) {
		n := &b.natives[b.IntN(len(b.natives))]
		switch ss := b.s.session(n.id); {
		case n.id == 0 || ss == nil:
			*n = native{id: b.s.lastSession + 1}
			return append(all, Command{
				Op: OpOpen, Nonce: b.nonce(), Secret: Secret{1}, TTL: anyOf(b, Hour, Hour, 10*Second),
				Identity: anyOf(b, "", "a", "b"),
			})
		case b.s.disconnectionOf(n.id) != nil && !b.oneIn(4):
		case ss.waiting > 0 && b.oneIn(4):
			attach := Command{Op: OpAttach, Session: n.id, Incarnation: 1, Secret: Secret{1}, Nonce: b.nonce()}
			all = append(all, attach, Command{Op: OpDisconnect, Nonce: b.nonce(), For: n.id, Proof: attach.Nonce.Lo})
		case b.crossing:
			all = append(all, b.crossingCommand(n))
		case b.guarding && b.oneIn(6):
			all = append(all, b.mirror())
		case b.caching && b.oneIn(100):
			all = append(all, Command{Op: OpResume, Session: n.id, Secret: Secret{1}, Nonce: b.nonce()})
			return all
		case b.caching && !b.oneIn(3):
			all = append(all, b.cachingCommand(n))
		default:
			all = append(all, b.command(n))
		}
	}
	return all
}

func (b *blend) mirror() Command {
	if b.oneIn(3) {
		return Command{Op: OpGuard, Nonce: b.nonce(), Specs: anyOf(b, nil, []LockSpec{{Name: "a/x"}})}
	}
	c := Command{
		Op: OpConfirm, Nonce: b.nonce(), Specs: []LockSpec{{Name: "a/x"}}, Turn: 1, Since: b.s.now,
		MaxHold: anyOf(b, 0, 4*Second, 4*Second),
	}
	b.s.walkQueue(new(queueProbe), "a/x", func(e *queueEntry) bool {
		c.Turn = e.waiter.turn
		return b.oneIn(2)
	})
	return c
}

func (b *blend) command(n *native) Command {
	c, own := n.command(OpAcquire), b.s.grantsOf(n.id)
	end := &JobReport{Name: "job", End: anyOf(b, runOK, runFailed)}
	switch op := b.IntN(30); {
	case op < 8 && len(own) > 0:
		c.Op, c.Grant, c.Void, c.Job = OpRelease, anyOf(b, own...).id, b.oneIn(8), anyOf(b, nil, end, end)
	case op == 8 && len(own) > 0:
		c.Converts, c.Wait = anyOf(b, own...).id, Forever
		mode := anyOf(b, Shared, Exclusive)
		for _, g := range b.s.namesOf(n.id, c.Converts) {
			c.Specs = append(c.Specs, LockSpec{Name: g.name, Kind: KindLock, Mode: mode})
		}
	case op == 9 && c.Seq > 1:
		c.Op, c.Target = OpAbandon, max(1, c.Seq-min(c.Seq, 1+Seq(b.IntN(3))))
	case op == 10:
		c.Op, c.Specs = OpForce, []LockSpec{{Name: b.name()}}
	case op == 11 || op == 12:
		if r := b.s.job("job").Last(func(*Run) bool { return b.oneIn(2) }); r != nil {
			end.Run = r.Token
		}
		c.Op, c.Job = OpJob, anyOf(b,
			&JobReport{Name: "job", Action: JobEnded, End: end.End, Run: end.Run, Proof: Secret{1}.Proof()},
			&JobReport{Name: "job", Action: anyOf(b, JobExpect, JobForget), Expect: anyOf(b, 0, Hour)},
			&JobReport{Name: "job", Action: JobNotStarted, End: RunEnd{Result: RunNotStarted}, Every: 8 * Second})
		if b.oneIn(4) {
			c.Op, c.Job = OpClose, end
		}
	case op >= 13 && op < 17:
		b.freeze(&c)
	case b.etcd && op >= 17 && op < 20:
		b.etcdKey(&c)
	default:
		b.acquire(&c)
	}
	if c.Job != nil {
		c.Clock = WallTime(b.s.now)
	}
	return c
}

// freeze starts, changes or ends a manual hold.
func (b *blend) freeze(c *Command) {
	w := Write{Name: b.name(), Kind: WritePut, TTL: anyOf(b, 0, 10*Second)}
	w.Value = keyHashMark + HashHoldKey(anyOf(b, "k", "k", "l")) + anyOf(b, "", "why")
	switch g := b.s.firstHold(w.Name); {
	case g == nil && ValidPrefix(w.Name):
		c.Specs = []LockSpec{{Name: w.Name, Kind: KindPrefix, Mode: Exclusive}}
		c.Behalf, c.Wait, c.MaxHold = BehalfNobody, Forever, 20*Second
		return
	case g != nil && g.kind == holderValue && b.oneIn(2):
		w = Write{Name: w.Name, Token: g.token, Kind: WriteDelete}
	case g != nil:
		w.Token = g.token
	}
	c.Op, c.Writes = OpWrite, []Write{w}
}

func (b *blend) etcdKey(c *Command) {
	lease := keyspace.LeaseID(7 + b.IntN(2))
	r := &keyspace.Request{Kind: keyspace.Grant, Lease: lease, TTL: 20}
	if !b.oneIn(3) {
		key := keyspace.Interval{Key: fmt.Sprint(anyOf(b, "a/x", "a/b/x", "z"), "/", int(lease))}
		r = &keyspace.Request{Kind: keyspace.Transact}
		r.Txn.If = ifAbsent(key.Key)
		r.Txn.Then = []keyspace.Op{{Interval: key, Kind: keyspace.Put, Lease: lease}}
		r.Txn.Else = []keyspace.Op{{Interval: key, Kind: keyspace.Delete}}
	}
	c.Op, c.Body = OpKeyspace, string(AppendKeyspaceRequest(nil, r))
}

func (b *blend) acquire(c *Command) {
	for range anyOf(b, 1, 1, 2, 3) {
		w := LockSpec{Name: b.name(), Kind: KindLock, Mode: anyOf(b, Exclusive, Exclusive, Shared)}
		if ValidPrefix(w.Name) {
			w.Kind, w.Mode = KindPrefix, Exclusive
		} else if w.Name == "a/p" {
			w = LockSpec{w.Name, KindSemaphore, Counted, 1, anyOf[Permits](b, 1, 3, 3)}
		}
		clashes := func(o LockSpec) bool { return o.Name == w.Name || o.covers(w.Name) || w.covers(o.Name) }
		if !slices.ContainsFunc(c.Specs, clashes) {
			c.Specs = append(c.Specs, w)
		}
	}
	c.Owner, c.HoldKey, c.Detect = anyOf(b, "", "o"), HashHoldKey(anyOf(b, "", "", "k", "k", "l")), b.oneIn(2)
	c.Wait, c.Need = anyOf(b, Forever, 10*Second, 4*Second, 0), anyOf[uint32](b, 0, 0, 0, 1)
	c.MaxHold, c.MinHold = anyOf(b, 0, 4*Second), anyOf(b, 0, 0, 0, 2*Second)
	other := b.natives[b.IntN(len(b.natives))].id
	if all := b.s.grantsOf(other); len(all) > 0 && b.oneIn(2) {
		c.Within = []GrantRef{{Session: other, Grant: anyOf(b, all...).id, Proof: Secret{1}.Proof()}}
	}
	if b.oneIn(2) {
		c.Job = &JobReport{Name: anyOf(b, "job", "job", "other"), Every: anyOf(b, 0, 8*Second)}
	} else if other != ReservedSession && b.oneIn(4) {
		c.Behalf, c.For, c.Secret = BehalfAnother, other, Secret{1}
	}
}

// drain reconnects all sessions, and ends holds until there are none. No waiter must be left.
func (b *blend) drain() {
	b.s.budget = standardSteps
	operator := native{id: b.s.lastSession + 1}
	b.apply(0, Command{Op: OpOpen, Nonce: b.nonce(), TTL: Hour}, Command{Op: OpGuard, Nonce: b.nonce()})
	for i := range b.natives {
		b.apply(0, b.natives[i].command(OpRelease))
	}
	for g, held := b.s.grants.Min(); held; g, held = b.s.grants.Min() {
		c := operator.command(OpForce)
		c.Specs = []LockSpec{{Name: g.name}}
		b.apply(0, c)
	}
	if b.s.parked.Len() > 0 {
		b.fail("waiters are stuck")
	}
}
