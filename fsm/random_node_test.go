package fsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// write changes a few Redis keys.
func (g *generator) write(*sender) api.Command {
	c := api.Command{Op: api.OpWrite, Expires: g.expiry(), Reserve: g.uses(withNodes, 3)}
	names := []string{"a", "b", "ab", "p"}
	for range anyOf(g, 1, 1, 1, 2, 3) {
		i := g.intN(len(names))
		w := g.firstWrite(names[i])
		c.Writes = append(c.Writes, w)
		for w.Kind != api.WriteNothing && w.Kind != api.WriteMessage && g.oneIn(2) {
			w = g.chainedWrite(&w)
			c.Writes = append(c.Writes, w)
		}
		names = slices.Delete(names, i, i+1)
	}
	if g.oneIn(8) {
		c.Writes = append(c.Writes, g.listing("a"))
	}
	return c
}

// listing mostly knows which names with the prefix were held before this entry.
func (g *generator) listing(prefix string) api.Write {
	var held []string
	for l := range from(g.s.locks, &lock{name: prefix}) {
		if strings.HasPrefix(l.name, prefix) && l.holds > 0 && !g.oneIn(6) {
			held = append(held, l.name)
		}
	}
	return api.ListingOf(prefix, held)
}

// firstWrite mostly knows how the key was before this entry.
func (g *generator) firstWrite(name string) api.Write {
	w := api.Write{Name: name, Kind: anyOf(g, api.WritePut, api.WritePut, api.WriteNothing, api.WriteMessage)}
	if key := g.s.valueHoldOf(name); key != nil && !g.oneIn(6) {
		w.Token = key.token
		if g.oneIn(3) {
			w.Timed, w.Until = true, key.until+anyOf[api.Instant](g, 0, 0, 0, 1)
		}
		w.Kind = anyOf(g, api.WritePut, api.WritePut, api.WriteDelete, api.WriteDelete, api.WriteEnd, api.WriteNothing)
	} else if held := g.s.firstHold(name); held != nil &&
		(w.Kind == api.WriteNothing || w.Kind == api.WritePut && g.oneIn(2)) {
		w.Token = held.token
	}
	if w.Kind == api.WritePut || w.Kind == api.WriteMessage {
		w.Value = anyOf(g, "o", "v", "", "kept")
	}
	if w.Kind == api.WritePut {
		w.Identity = anyOf(g, "", g.identity())
	}
	if w.Kind == api.WritePut || w.Kind == api.WriteEnd {
		w.TTL = anyOf(g, 4*api.Second, 4*api.Second, api.Second, 1, 0)
		if w.Token != 0 && g.oneIn(3) {
			w.TTL = api.KeepTTL
		}
	}
	if w.Kind.HasKey() && g.uses(withTraces, 3) {
		w.Since = api.Index(1 + g.intN(int(g.s.applied)+1))
	}
	return w
}

// chainedWrite changes what another Write leaves.
func (g *generator) chainedWrite(before *api.Write) api.Write {
	w := api.Write{Name: before.Name, Kind: api.WritePut, Chained: true}
	if before.Kind != api.WriteDelete {
		w.Kind = anyOf(g, api.WritePut, api.WriteDelete, api.WriteDelete, api.WriteEnd)
	}
	if w.Kind == api.WritePut {
		w.Value, w.Identity = anyOf(g, "o", "v"), anyOf(g, "", g.identity())
	}
	if w.Kind != api.WriteDelete {
		w.TTL = anyOf(g, 4*api.Second, 0, 1)
	}
	return w
}

func (g *generator) jobName() string { return anyOf(g, "job", "job", "job", "other", "third") }

// tick returns a tick as a node has evaluated it. A few have another schedule, or are wrong.
func (g *generator) tick() *api.Tick {
	every, now := anyOf[api.Duration](g, 4, 4, 4, 4, 4, 30)*api.Second, g.wall()
	if g.oneIn(20) {
		now += api.WallTime(anyOf(g, -10*api.Second, 100*api.Second, -2*api.TickSkewMax))
	}
	t := tickOf(every, api.Instant(now))
	t.Expression, t.TZ, t.Rules = fmt.Sprint(every), anyOf(g, "UTC", "Etc/UTC"), 1
	t.Attempts, t.Caller, t.Work = uint8(g.intN(3)), uint64(g.intN(3)), anyOf[uint64](g, 0, 1, 1, 1, 2)
	switch g.intN(20) {
	case 1:
		t.Force = true
	case 2, 3:
		t.CatchUp = true
	case 4:
		t.Window = 2 * api.Second
		t.Slot.Deadline = t.Slot.At + api.WallTime(t.Window)
	case 5:
		t.Days, t.Slot.Optional = api.DaysBoth, true
	case 6:
		t.Offset = api.Offset{Seconds: 3600, Known: true}
	case 7:
		t.Slot = api.Slot{}
		t.Invalid, t.Cause = anyOf(g, api.TickBadExpression, api.TickBadTZ), "unknown"
		return t
	}
	t.Slot.Series = t.Series()
	return t
}

// run returns the start of a run, which is mostly the tick's.
func (g *generator) run(tick *api.Tick) *api.JobReport {
	j := &api.JobReport{Name: g.jobName(), Tick: tick}
	j.Origin = api.Origin{Host: anyOf(g, "one", "two"), Who: "user", Why: anyOf(g, "", "why"), Manual: g.oneIn(6)}
	j.MaxRun, j.Grace = anyOf(g, 0, 3*api.Second), anyOf(g, 0, api.Second)
	if g.oneIn(4) {
		j.Tick, j.HistoryOnly = nil, g.oneIn(3)
	}
	return j
}

// endOfRun reports the end of a recent run: the sender's own, or anyone's.
func (g *generator) endOfRun(s *sender) *api.JobReport {
	j := &api.JobReport{Name: g.jobName()}
	j.End = anyOf(g, runOK, runOK, runFailed, runFailed, api.RunEnd{Result: api.RunNotStarted},
		api.RunEnd{Result: api.RunStopped, Took: api.Second})
	if job := g.s.job(j.Name); job != nil {
		for _, r := range slices.Backward(job.Runs) {
			if r.Grant.Session == s.session || g.oneIn(3) {
				j.Run = r.Token
				break
			}
		}
	}
	return j
}

func (g *generator) changeJob(s *sender) api.Command {
	c := api.Command{Op: api.OpJob, Job: &api.JobReport{Name: g.jobName()}}
	action := anyOf(g, api.JobExpect, api.JobExpect, api.JobForget, api.JobEnded, api.JobEnded, api.JobNotStarted,
		api.JobSchedule, api.JobDeclare)
	switch action {
	case api.JobExpect:
		c.Job.Expect = anyOf(g, api.Hour, 10*api.Second, 0)
	case api.JobForget:
	case api.JobEnded:
		c.Job = g.endOfRun(s)
		c.Job.Proof = anyOf(g, g.senders...).secret.Proof()
	case api.JobNotStarted:
		c.Job, c.MinHold = g.run(g.tick()), anyOf(g, 0, 4*api.Second)
		c.Job.End.Result = api.RunNotStarted
	case api.JobSchedule, api.JobDeclare:
		c.Job.Tick = g.tick()
	}
	c.Job.Action = action
	return c
}

// keyspace sends an etcd request, mostly one that no lock client would send. It changes only its
// own leases and keys, so that an etcdClient can rely on its lock.
func (g *generator) keyspace(*sender) api.Command {
	r := &keyspace.Request{Kind: keyspace.Transact, By: keyspace.Identity(anyOf(g, 0, 0, 1, 1, 1, 2))}
	lease, name := keyspace.LeaseID(7+g.intN(2)), g.lockName()
	own := keyspace.Interval{Key: anyOf(g, name, fmt.Sprint(name, "/", int(lease)), fmt.Sprint(name, "/", int(lease)))}
	put := keyspace.Op{Interval: own, Kind: keyspace.Put, Lease: lease}
	switch g.intN(12) {
	case 0, 1, 2:
		r.Kind, r.Lease, r.TTL = keyspace.Grant, lease, anyOf[int64](g, 20, 5, 90_000)
	case 3:
		r.Kind, r.Lease = anyOf(g, keyspace.Revoke, keyspace.TimeToLive, keyspace.Renew), lease
		r.Renewals = []keyspace.Renewal{{Lease: lease, By: r.By}}
	case 4, 5, 6, 7, 8:
		r.Txn = keyspace.Txn{If: ifAbsent(own.Key), Then: []keyspace.Op{put}}
		if own.Key != name {
			r.Txn.Else = []keyspace.Op{{Interval: own, Kind: keyspace.Delete}}
		}
	case 9:
		r.Txn.If = []keyspace.Compare{{
			Interval: keyspace.Interval{Key: name, End: name + "0"}, Value: "v", Number: int64(g.intN(2)),
			Field: anyOf(g, keyspace.FieldVersion, keyspace.FieldValue), Relation: keyspace.Relation(g.intN(4)),
		}}
		fallthrough
	default:
		for range g.intN(5) {
			r.Txn.Then = append(r.Txn.Then, g.keyspaceOp(name, lease))
		}
	}
	return api.Command{Op: api.OpKeyspace, Body: string(AppendKeyspaceRequest(nil, r)), Expires: g.expiry()}
}

func (g *generator) keyspaceOp(name string, lease keyspace.LeaseID) keyspace.Op {
	if g.oneIn(3) {
		recent := func() keyspace.Revision {
			return anyOf(g, 0, 0, 0, keyspace.Revision(g.s.lastToken)-keyspace.Revision(g.intN(5)))
		}
		return get(keyspace.Interval{Key: name + "/", End: name + "0"}, keyspace.Range{
			Limit: int64(g.intN(3)), Revision: recent(), KeysOnly: g.oneIn(4), CountOnly: g.oneIn(4),
			Sort: anyOf(g, keyspace.FieldKey, keyspace.FieldCreated), Order: keyspace.Order(g.intN(3)),
			ModifiedMin: recent(), ModifiedMax: recent(), CreatedMin: recent(), CreatedMax: recent(),
		})
	}
	o := keyspace.Op{Kind: anyOf(g, keyspace.Put, keyspace.Put, keyspace.Delete), WithPrevious: g.oneIn(2)}
	o.Key = name + anyOf(g, fmt.Sprint("/", int(lease)), fmt.Sprint("/", int(lease)), "/x", "/lockd-g1", "/lockd-w1")
	o.Barred, o.Own = anyOf(g, 0, 0, 0, 0, len(name)), anyOf(g, 0, 0, 0, len(name))
	if o.Kind == keyspace.Put {
		o.Value, o.Lease = "v", lease
		switch g.intN(8) {
		case 1:
			o.Value, o.KeepValue = "", true
		case 2:
			o.Lease, o.KeepLease = 0, true
		case 3, 4:
			o.Key, o.Lease = anyOf(g, "config", "other"), 0
			o.Barred, o.Own = 0, 0
		}
	}
	return o
}

// nodeCommand returns one of the commands of nodes and operators that belong to no other feature.
func (g *generator) nodeCommand(s *sender) api.Command {
	c, other := api.Command{Nonce: g.nonce()}, anyOf(g, g.senders...).session
	switch waits := g.s.waitersOf(other); g.intN(6) {
	case 0:
		c.Op = api.OpRead
	case 1:
		c.Op, c.Level = api.OpLevel, g.s.level
	case 2:
		c.Op, c.Floor = api.OpSupersede, g.floor()
		c.Past = &api.Past{Clusters: []string{fmt.Sprint("cluster ", g.intN(3))}}
	case 3:
		c = api.Command{Op: api.OpForce, For: other}
	default:
		c = api.Command{Op: api.OpForce, For: other, Target: s.seq + 1}
		if len(waits) > 0 {
			c.Target = anyOf(g, waits...).seq
		}
	}
	return c
}

// recoveryOf returns the commands that recover from a backup, as package cluster builds them.
func recoveryOf(old *State, id uint64, grace api.Duration) (all []api.Command) {
	var bodies []string
	old.space.Pairs(func(p *keyspace.Pair) bool {
		if p.Lease == 0 && p.Use == keyspace.Plain {
			bodies = append(bodies, string(AppendKeyspaceRequest(nil, thenRequest(put(p.Key, p.Value, 0)))))
		}
		return true
	})
	past := old.Past(fmt.Sprint("lost ", id))
	for i, body := range slices.Concat(bodies, old.Inheritance(), []string{""}) {
		all = append(all, api.Command{
			Op: api.OpRecover, Nonce: api.Nonce{Hi: id, Lo: uint64(i)}, Floor: old.FloorAfter(0), Past: &past,
			Body: body, MaxHold: api.Forever, Force: id%2 == 0,
		})
	}
	all[len(all)-1].MaxHold = grace
	return all
}

// replace continues with an empty state, which recovers from a backup. The senders do not know.
func (g *generator) replace(empty, backup *State) {
	g.epoch, g.clock = g.wall(), 0
	g.s, g.queue = empty, nil
	id := g.nonce().Lo
	g.recovery = recoveryOf(backup, id, anyOf(g, 0, api.Second, 3*api.Second))
	if g.oneIn(2) { // it is bootstrapped for the recovery
		g.queue = append(g.queue, api.Command{Op: api.OpRecover, Nonce: api.Nonce{Hi: id + 1}, MaxHold: api.Forever})
	} else {
		g.queue, g.recovery = append(g.queue, g.recovery[0]), g.recovery[1:]
	}
	g.etcd.start(g)
}

// continueRecovery sends some more parts of the backup, among them duplicates and early ones.
func (g *generator) continueRecovery() {
	for len(g.recovery) > 0 && !g.oneIn(3) {
		g.queue = append(g.queue, g.recovery[0])
		if g.uses(withRetries, 3) {
			g.queue = append(g.queue, anyOf(g, g.recovery...))
		}
		g.recovery = g.recovery[1:]
	}
}
