package fsm

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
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
			b.s.jobBytesMax = anyOf(b, 2500, JobBytesMax)
			b.guarding = b.oneIn(4)
			b.etcd = b.oneIn(3)
			for range 120 {
				b.apply(anyOf(b, 0, 0, 0, 300*api.Millisecond, api.Second, 3*api.Second), b.commands()...)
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
				b.apply(anyOf(b, 0, 0, api.Second), b.commands()...)
			}
			b.drain()
		})
	}
}

func (b *blend) crossingCommand(n *native) api.Command {
	c := n.command(api.OpAcquire)
	if b.oneIn(3) {
		b.etcdKey(&c)
		return c
	}
	c.Owner = fmt.Sprint(c.Seq)
	c.Wait = api.Forever
	c.Detect = b.oneIn(4)
	c.Specs = []api.LockSpec{{Name: anyOf(b, "a/x", "a/b/x", "a/b/y"), Kind: api.KindLock, Mode: api.Exclusive}}
	if b.oneIn(3) {
		c.Specs = prefixSpec(anyOf(b, "a/", "a/b/"))
	} else if g, held := b.s.grants.Max(); held {
		c.Within = []api.GrantRef{{Session: g.session, Grant: g.id, Proof: api.Secret{1}.Proof()}}
	}
	if !b.oneIn(4) {
		c.Specs = append(c.Specs, api.LockSpec{Name: "z", Kind: api.KindLock, Mode: api.Exclusive})
	}
	return c
}

var blendSeeds = flag.Int("blends", 0, "the number of seeds for mixes of features; TestMain sets the default")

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
		b.s.budget.entry = 0
		b.s.budget.backlog = 1 + b.IntN(60)
		b.s.budget.command = b.IntN(60)
	}
	return b
}

func anyOf[T any](b *blend, all ...T) T { return all[b.IntN(len(all))] }

func (b *blend) oneIn(n int) bool { return b.IntN(n) == 0 }

func (b *blend) nonce() api.Nonce {
	b.nonces++
	return api.Nonce{Lo: b.nonces}
}

func (b *blend) name() string {
	return anyOf(b, "a/", "a/b/", "a/x", "a/x", "a/b/x", "a/p", "z", "z", "y/", "y/x")
}

func (b *blend) apply(passed api.Duration, all ...api.Command) {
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
	b.t.Fatalf("%s, in this state:\n%s", fmt.Sprintf(format, args...), &state)
}

func (b *blend) commands() (all []api.Command) {
	for range 1 + b.IntN(3) {
		n := &b.natives[b.IntN(len(b.natives))]
		switch ss := b.s.session(n.id); {
		case n.id == 0 || ss == nil:
			*n = native{id: b.s.lastSession + 1}
			return append(all, api.Command{
				Op: api.OpOpen, Nonce: b.nonce(), Secret: api.Secret{1}, TTL: anyOf(b, api.Hour, api.Hour, 10*api.Second),
				Identity: anyOf(b, "", "a", "b"),
			})
		case b.s.disconnectionOf(n.id) != nil && !b.oneIn(4):
		case ss.waiting > 0 && b.oneIn(4):
			attach := api.Command{Op: api.OpAttach, Session: n.id, Secret: api.Secret{1}, Nonce: b.nonce()}
			all = append(all, attach, api.Command{Op: api.OpDisconnect, Nonce: b.nonce(), For: n.id, Proof: attach.Nonce.Lo})
		case b.crossing:
			all = append(all, b.crossingCommand(n))
		case b.guarding && b.oneIn(6):
			all = append(all, b.mirror())
		case b.caching && !b.oneIn(3):
			all = append(all, b.cachingCommand(n))
		default:
			all = append(all, b.command(n))
		}
	}
	return all
}

func (b *blend) mirror() api.Command {
	if b.oneIn(3) {
		return api.Command{Op: api.OpGuard, Nonce: b.nonce(), Specs: anyOf(b, nil, []api.LockSpec{{Name: "a/x"}})}
	}
	c := api.Command{
		Op: api.OpConfirm, Nonce: b.nonce(), Specs: []api.LockSpec{{Name: "a/x"}}, Turn: 1, Since: b.s.now,
		MaxHold: anyOf(b, 0, 4*api.Second, 4*api.Second),
	}
	b.s.walkQueue(new(queueProbe), "a/x", func(e *queueEntry) bool {
		c.Turn = e.waiter.turn
		return b.oneIn(2)
	})
	return c
}

func (b *blend) command(n *native) api.Command {
	c, own := n.command(api.OpAcquire), b.s.grantsOf(n.id)
	end := &api.JobReport{Name: "job", End: anyOf(b, runOK, runFailed)}
	switch op := b.IntN(30); {
	case op < 8 && len(own) > 0:
		c.Op = api.OpRelease
		c.Grant = anyOf(b, own...).id
		c.Void = b.oneIn(8)
		c.Job = anyOf(b, nil, end, end)
	case op == 8 && len(own) > 0:
		c.Converts, c.Wait = anyOf(b, own...).id, api.Forever
		mode := anyOf(b, api.Shared, api.Exclusive)
		for _, g := range b.s.namesOf(n.id, c.Converts) {
			c.Specs = append(c.Specs, api.LockSpec{Name: g.name, Kind: api.KindLock, Mode: mode})
		}
	case op == 9 && c.Seq > 1:
		c.Op, c.Target = api.OpAbandon, max(1, c.Seq-min(c.Seq, 1+api.Seq(b.IntN(3))))
	case op == 10:
		c.Op, c.Specs = api.OpForce, []api.LockSpec{{Name: b.name()}}
	case op == 11 || op == 12:
		if r := b.s.job("job").last(func(*runRecord) bool { return b.oneIn(2) }); r != nil {
			end.Run = r.Token
		}
		c.Op, c.Job = api.OpJob, anyOf(b,
			&api.JobReport{Name: "job", Action: api.JobEnded, End: end.End, Run: end.Run, Proof: api.Secret{1}.Proof()},
			&api.JobReport{Name: "job", Action: anyOf(b, api.JobExpect, api.JobForget), Expect: anyOf(b, 0, api.Hour)},
			&api.JobReport{
				Name: "job", Action: api.JobNotStarted, End: api.RunEnd{Result: api.RunNotStarted},
				Tick: tickOf(8*api.Second, b.s.now),
			})
		c.Clock = api.WallTime(b.s.now)
		if b.oneIn(4) {
			c.Op, c.Job = api.OpClose, end
		}
	case op >= 13 && op < 17:
		b.freeze(&c)
	case b.etcd && op >= 17 && op < 20:
		b.etcdKey(&c)
	default:
		b.acquire(&c)
	}
	if c.Job != nil {
		c.Clock = api.WallTime(b.s.now)
	}
	return c
}

// freeze starts, changes or ends a manual hold.
func (b *blend) freeze(c *api.Command) {
	w := api.Write{Name: b.name(), Kind: api.WritePut, TTL: anyOf(b, 0, 10*api.Second)}
	w.Value = keyHashMark + api.HashHoldKey(anyOf(b, "k", "k", "l")) + anyOf(b, "", "why")
	switch g := b.s.firstHold(w.Name); {
	case g == nil && api.ValidPrefix(w.Name):
		c.Specs = []api.LockSpec{{Name: w.Name, Kind: api.KindPrefix, Mode: api.Exclusive}}
		c.Behalf = api.BehalfNobody
		c.Wait = api.Forever
		c.MaxHold = 20 * api.Second
		return
	case g != nil && g.kind == holderValue && b.oneIn(2):
		w = api.Write{Name: w.Name, Token: g.token, Kind: api.WriteDelete}
	case g != nil:
		w.Token = g.token
	}
	c.Op, c.Writes = api.OpWrite, []api.Write{w}
}

func (b *blend) etcdKey(c *api.Command) {
	lease := keyspace.LeaseID(7 + b.IntN(2))
	r := &keyspace.Request{Kind: keyspace.Grant, Lease: lease, TTL: 20}
	if !b.oneIn(3) {
		key := keyspace.Interval{Key: fmt.Sprint(anyOf(b, "a/x", "a/b/x", "z"), "/", int(lease))}
		r = &keyspace.Request{Kind: keyspace.Transact}
		r.Txn.If = ifAbsent(key.Key)
		r.Txn.Then = []keyspace.Op{{Interval: key, Kind: keyspace.Put, Lease: lease}}
		r.Txn.Else = []keyspace.Op{{Interval: key, Kind: keyspace.Delete}}
	}
	c.Op, c.Body = api.OpKeyspace, string(AppendKeyspaceRequest(nil, r))
}

func (b *blend) acquire(c *api.Command) {
	for range anyOf(b, 1, 1, 2, 3) {
		w := api.LockSpec{Name: b.name(), Kind: api.KindLock, Mode: anyOf(b, api.Exclusive, api.Exclusive, api.Shared)}
		if api.ValidPrefix(w.Name) {
			w.Kind, w.Mode = api.KindPrefix, api.Exclusive
		} else if w.Name == "a/p" {
			w = api.LockSpec{
				Name: w.Name, Kind: api.KindSemaphore, Mode: api.Counted, Permits: 1, Limit: anyOf[api.Permits](b, 1, 3, 3),
			}
		}
		clashes := func(o api.LockSpec) bool { return o.Name == w.Name || o.Covers(w.Name) || w.Covers(o.Name) }
		if !slices.ContainsFunc(c.Specs, clashes) {
			c.Specs = append(c.Specs, w)
		}
	}
	c.Owner = anyOf(b, "", "o")
	c.HoldKey = api.HashHoldKey(anyOf(b, "", "", "k", "k", "l"))
	c.Detect = b.oneIn(2)
	c.Wait, c.Need = anyOf(b, api.Forever, 10*api.Second, 4*api.Second, 0), anyOf[uint32](b, 0, 0, 0, 1)
	c.MaxHold, c.MinHold = anyOf(b, 0, 4*api.Second), anyOf(b, 0, 0, 0, 2*api.Second)
	other := b.natives[b.IntN(len(b.natives))].id
	if all := b.s.grantsOf(other); len(all) > 0 && b.oneIn(2) {
		c.Within = []api.GrantRef{{Session: other, Grant: anyOf(b, all...).id, Proof: api.Secret{1}.Proof()}}
	}
	if b.oneIn(2) {
		c.Job = &api.JobReport{Name: anyOf(b, "job", "job", "other"), Tick: tickOf(anyOf(b, 0, 8*api.Second), b.s.now)}
		c.Clock = api.WallTime(b.s.now)
	} else if other != api.ReservedSession && b.oneIn(4) {
		c.Behalf = api.BehalfAnother
		c.For = other
		c.Secret = api.Secret{1}
	}
}

// drain reconnects all sessions, and ends holds until there are none. No waiter must be left.
func (b *blend) drain() {
	b.s.budget = standardSteps
	operator := native{id: b.s.lastSession + 1}
	b.apply(0, api.Command{Op: api.OpOpen, Nonce: b.nonce(), TTL: api.Hour}, api.Command{
		Op: api.OpGuard, Nonce: b.nonce(),
	})
	for i := range b.natives {
		c := b.natives[i].command(api.OpRelease)
		if ss := b.s.session(c.Session); ss != nil && ss.fenced { // its waiters are skipped until it ends
			c.Op, c.Orphaned = api.OpClose, true
		}
		b.apply(0, c)
	}
	for g, held := b.s.grants.Min(); held; g, held = b.s.grants.Min() {
		c := operator.command(api.OpForce)
		c.Specs = []api.LockSpec{{Name: g.name}}
		b.apply(0, c)
	}
	if b.s.parked.Len() > 0 {
		b.fail("waiters are stuck")
	}
}
