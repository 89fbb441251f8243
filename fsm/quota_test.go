package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"sort"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/test/kit"
)

// Operators see the limit that will be reached first.
func TestFullest(t *testing.T) {
	s := New()
	if percent, limit := s.Fullest(); percent != 0 || limit != "" {
		t.Errorf("an empty machine: %d %%, %s", percent, limit)
	}
	s.quotas.Add(nil, quota.Grants, quota.GrantsMax/2)
	s.quotas.Add(nil, quota.KeyBytes, quota.KeyBytesMax/4*3)
	if percent, limit := s.Fullest(); percent != 75 || !strings.Contains(limit, "Redis") {
		t.Errorf("got %d %%, %s; want a Redis limit, at 75 percent", percent, limit)
	}
}

// TestQuotas: greedy clients exhaust each limited resource, in every possible way. Another client,
// a node and an operator still get what they need, and the rejections name the greedy identity.
func TestQuotas(t *testing.T) {
	for name, c := range map[string]struct {
		resource quota.Resource
		limit    int
		command  func(by, name string) api.Command
	}{
		"sessions": {quota.Sessions, quota.SessionsMax, func(by, name string) api.Command {
			return api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: uint64(len(name)), Lo: 100}, TTL: api.Hour, Identity: by}
		}},
		"Redis keys": {quota.Grants, quota.GrantsMax, func(by, name string) api.Command {
			return api.Command{Op: api.OpWrite, Identity: by, Writes: []api.Write{{Name: name, Kind: api.WritePut, Value: "v"}}}
		}},
		"Redis keys of several clients": {quota.Grants, quota.GrantsMax, func(by, name string) api.Command {
			return api.Command{
				Op: api.OpWrite, Identity: "another",
				Writes: []api.Write{{Name: name, Kind: api.WritePut, Value: "v", Identity: by}},
			}
		}},
		"values of Redis keys": {quota.KeyBytes, quota.KeyBytesMax, func(by, name string) api.Command {
			return api.Command{Op: api.OpWrite, Identity: by, Writes: []api.Write{{Name: name, Kind: api.WritePut, Value: "v"}}}
		}},
		"locks without a session": {quota.Grants, quota.GrantsMax, func(by, name string) api.Command {
			return api.Command{
				Op: api.OpAcquire, Identity: by, Behalf: api.BehalfNobody, MaxHold: api.Hour,
				Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
			}
		}},
		"waiters without a session": {quota.Waiters, quota.WaitersMax, func(by, name string) api.Command {
			return api.Command{
				Op: api.OpAcquire, Identity: by, Behalf: api.BehalfNobody, MaxHold: api.Hour, Wait: api.Hour, Owner: name,
				Specs: []api.LockSpec{{Name: "held", Kind: api.KindLock, Mode: api.Exclusive}},
			}
		}},
		"etcd keys": {quota.Pairs, quota.PairsMax, func(by, name string) api.Command {
			return api.Command{
				Op: api.OpKeyspace, Identity: by, Body: string(AppendKeyspaceRequest(nil, thenRequest(put(name+"/x", "v", 0)))),
			}
		}},
		"etcd values": {quota.PairBytes, quota.PairBytesMax, func(by, name string) api.Command {
			return api.Command{
				Op: api.OpKeyspace, Identity: by, Body: string(AppendKeyspaceRequest(nil, thenRequest(put(name+"/x", "v", 0)))),
			}
		}},
		"etcd leases": {quota.Leases, quota.LeasesMax, func(by, name string) api.Command {
			return api.Command{
				Op: api.OpKeyspace, Identity: by,
				Body: string(AppendKeyspaceRequest(nil, &keyspace.Request{Kind: keyspace.Grant, TTL: 60})),
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s, seq := New(), api.Seq(0)
			do := func(c api.Command) api.Result {
				seq++
				if c.Op.BySession() {
					c.Session = 1
					c.Seq = seq
					c.Mark = seq
				}
				return s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Commands: []api.Command{c}})[0].Result
			}
			refused := func(r api.Result) string {
				if r.Status == api.StatusOK && r.KeyspaceResponse() != "" {
					if a, err := DecodeKeyspaceResponse(r.KeyspaceResponse()); err != nil || a.Code != keyspace.OK {
						return fmt.Sprint(a.Name, err)
					}
				}
				if r.Status == api.StatusOK || r.Status == api.StatusQueued {
					return ""
				}
				return fmt.Sprintf("%v %s %s", r.Status, r.Limit, r.Allowance().Identity)
			}
			do(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, TTL: api.Hour}) // a node
			do(api.Command{
				Op: api.OpAcquire, Behalf: api.BehalfNobody, MaxHold: api.Hour,
				Specs: []api.LockSpec{{Name: "held", Kind: api.KindLock, Mode: api.Exclusive}},
			})
			for i := range 50 { // as many as they can have
				by := s.quotas.Identify(fmt.Sprint("greedy", i))
				s.quotas.Add(by, c.resource, quota.Share(s.quotas.Total(c.resource), c.limit))
			}
			if why := refused(do(c.command("greedy0", "a"))); !strings.Contains(why, "greedy0") {
				t.Errorf("a client with all that it may have gets more, or does not learn why: %s", why)
			}
			if why := refused(do(c.command("modest", "ab"))); why != "" {
				t.Errorf("another client: %s", why)
			}
			// cannot happen
			s.quotas.Add(s.quotas.Identify("greedy0"), c.resource, c.limit-c.limit/64-s.quotas.Total(c.resource))
			if why := refused(do(c.command("late", "abc"))); why == "" {
				t.Error("a client has a part of the reserve")
			}
			operator := c.command("", "abcd")
			for i := range operator.Writes {
				operator.Writes[i].Identity, operator.Identity = "", ""
			}
			if why := refused(do(operator)); why != "" {
				t.Errorf("an operator: %s", why)
			}
		})
	}
}

// TestChainedWritesAddNoKeys: a node commits the scripts of several clients in one command. Keys
// that they set again are no more keys, and what one client adds does not count for another.
func TestChainedWritesAddNoKeys(t *testing.T) {
	set := func(name, by string, token api.Token) api.Write {
		return api.Write{Name: name, Kind: api.WritePut, Value: "v", Identity: by, Token: token}
	}
	again := func(name, by string) api.Write {
		return api.Write{Name: name, Kind: api.WritePut, Value: "w", Identity: by, Chained: true}
	}
	remove := api.Write{Name: "a", Kind: api.WriteDelete, Chained: true}
	for _, resource := range []quota.Resource{quota.Grants, quota.KeyBytes} {
		for name, c := range map[string]struct {
			writes  func(a api.Token) []api.Write
			refused bool
		}{
			"set again": {func(a api.Token) []api.Write {
				return []api.Write{set("a", "full", a), again("a", "full"), again("a", "full")}
			}, false},
			"deleted and set again": {func(a api.Token) []api.Write {
				return []api.Write{set("a", "full", a), remove, again("a", "full")}
			}, false},
			"new": {func(a api.Token) []api.Write { return []api.Write{set("a", "full", a), set("b", "full", 0)} }, true},
			"one has room for 2": {func(a api.Token) []api.Write {
				return []api.Write{set("b", "other", 0), set("c", "other", 0), set("d", "last", 0), set("e", "last", 0)}
			}, false},
			"but not for 3": {func(a api.Token) []api.Write {
				return []api.Write{set("b", "other", 0), again("b", "other"), set("c", "other", 0), set("d", "other", 0)}
			}, true},
		} {
			t.Run(fmt.Sprint(resource.Name(), " ", name), func(t *testing.T) {
				s := New()
				s.Apply(1, 1, &Entry{Term: 1, Commands: []api.Command{{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, TTL: api.Hour}}})
				write := func(all ...api.Write) api.Result {
					seq := api.Seq(s.Applied())
					command := api.Command{Op: api.OpWrite, Session: 1, Seq: seq, Mark: seq, Writes: all}
					return s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Commands: []api.Command{command}})[0].Result
				}
				a := write(set("a", "full", 0)).Token
				limit := quota.GrantsMax
				if resource == quota.KeyBytes {
					limit = quota.KeyBytesMax
				}
				s.quotas.Add(s.quotas.Identify("full"), resource, 5)
				most := sort.Search(limit, func(others int) bool { return quota.Share(others, limit) <= 2 })
				s.quotas.Add(s.quotas.Identify("most"), resource, most-s.quotas.Total(resource))
				if r := write(c.writes(a)...); (r.Status == api.StatusLimit) != c.refused {
					t.Errorf("got %v %s; want StatusLimit: %t", r.Status, r.Allowance().Identity, c.refused)
				}
			})
		}
	}
}

// Whichever two kinds of things an identity has, a snapshot restores them into one account. Jobs
// name their identity, whereas the other records number it.
//
//fault:identity-has-two-objects
func TestSnapshotKeepsAccounts(t *testing.T) {
	const identities = 600 // more than the table caches
	inKeyspace := func(r *keyspace.Request) api.Command {
		return api.Command{Op: api.OpKeyspace, Body: string(AppendKeyspaceRequest(nil, r))}
	}
	kinds := map[string]func(name string, n uint64) api.Command{
		"session": func(_ string, n uint64) api.Command {
			return api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1, Lo: n}, TTL: api.Hour}
		},
		"Redis key": func(name string, _ uint64) api.Command {
			return api.Command{Op: api.OpWrite, Writes: []api.Write{{Name: name, Kind: api.WritePut, Value: "v"}}}
		},
		"job": func(name string, _ uint64) api.Command {
			return api.Command{Op: api.OpJob, Job: &api.JobReport{Name: name, Action: api.JobExpect, Expect: api.Hour}}
		},
		"etcd key": func(name string, _ uint64) api.Command { return inKeyspace(thenRequest(put(name+"/x", "v", 0))) },
		"etcd lease": func(string, uint64) api.Command {
			return inKeyspace(&keyspace.Request{Kind: keyspace.Grant, TTL: 60})
		},
	}
	for first := range kinds {
		for second := range kinds {
			node := newJobHost(New(), "")
			for i := range identities {
				node.name = fmt.Sprint("client", i)
				for _, kind := range []string{first, second} {
					n := uint64(node.s.applied)
					if r := node.do(kinds[kind](fmt.Sprint("name", n), n)); r.Status != api.StatusOK {
						t.Fatalf("%s of %s: got %v, want ok", kind, node.name, r.Status)
					}
				}
			}
			if _, err := Restore(bytes.NewReader(snapshot(t, node.s))); err != nil {
				t.Errorf("%s and %s: %v", first, second, err)
			}
		}
	}
}

// Clients that come and go, or are only ever rejected, must not make a node grow.
func TestUnusedIdentitiesAreForgotten(t *testing.T) {
	node := newJobHost(New(), "")
	first := node.s.quotas.Identify("first")
	for i := range 600 { // more than the table caches
		node.name = fmt.Sprint("client", i)
		node.do(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1, Lo: uint64(i)}, TTL: api.Hour})
	}
	if node.s.quotas.Identify("first") == first {
		t.Error("the table still has an identity that never used anything; want it forgotten")
	}
}

func TestEveryQuotaWarnsBeforeItRefuses(t *testing.T) {
	for r := range quota.Resource(len(quota.Use{})) {
		s := New()
		near := func() (names []string) {
			for after, more := "", true; more; more = after != "" {
				after = s.PeekAt(0).NearQuotas(after, 1, func(name string, _ api.Quota) { names = append(names, name) })
			}
			return names
		}
		greedy := s.quotas.Identify("greedy")
		alone, _ := s.quotas.Check(greedy, r, 1)
		s.quotas.Add(greedy, r, alone.Allowed*3/4)
		require.Empty(t, near(), r.Name())

		s.quotas.Add(s.quotas.Identify("another"), r, alone.Allowed/10) // which shrinks the quota
		_, fits := s.quotas.Check(greedy, r, 1)
		require.True(t, fits, r.Name())
		require.Equal(t, []string{"greedy"}, near(), r.Name())
	}
}

// TestKeptEventsCount: a client lets waits time out, and acknowledges none of these events. They
// count like grants, so that another session does not help it, until it acknowledges them or its
// session ends.
func TestKeptEventsCount(t *testing.T) {
	s, seqs := New(), map[api.SessionID]api.Seq{}
	apply := func(c api.Command) api.Result {
		if c.Op != api.OpOpen {
			seqs[c.Session]++
			c.Seq = seqs[c.Session]
			c.Mark = seqs[c.Session]
		}
		out := s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Now: s.now.Add(10 * api.Millisecond), Commands: []api.Command{c}})
		return out[slices.IndexFunc(out, func(o api.Outcome) bool { return o.Kind == api.OutcomeResponse })].Result
	}
	for i, by := range []string{"a", "a", "b"} {
		apply(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(i + 1)}, TTL: api.Hour, Identity: by})
	}
	want := []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}}
	held := apply(api.Command{Op: api.OpAcquire, Session: 3, Specs: want})
	others := quota.GrantsMax - quota.GrantsMax/20
	s.quotas.Add(nil, quota.Grants, others)

	wait := func(id api.SessionID, seen api.EventID) api.Status {
		return apply(api.Command{
			Op: api.OpAcquire, Session: id, Seen: seen, Owner: "o", Wait: api.Millisecond, Specs: want,
		}).Status
	}
	events, last := 0, api.StatusQueued
	for ; last == api.StatusQueued && events < 10_000; events++ {
		last = wait(1, 0)
	}
	if last != api.StatusLimit || events < 100 {
		t.Fatalf("after %d waits: %v", events, last)
	}
	if got := wait(2, 0); got != api.StatusLimit {
		t.Errorf("another session of the identity: %v", got)
	}
	if got := apply(api.Command{
		Op: api.OpAcquire, Session: 2, Specs: []api.LockSpec{{Name: "y", Kind: api.KindLock, Mode: api.Exclusive}},
	}).Status; got != api.StatusLimit {
		t.Errorf("a free lock, whose loss would be an event, too: %v", got)
	}
	if got := apply(api.Command{Op: api.OpRelease, Session: 3, Grant: held.Grant}).Status; got != api.StatusOK {
		t.Errorf("a release: %v", got)
	}
	apply(api.Command{Op: api.OpAcquire, Session: 3, Specs: want})
	if got := wait(1, api.EventID(events)); got != api.StatusQueued {
		t.Errorf("after the events were acknowledged: %v", got)
	}
	s.quotas.Add(nil, quota.Grants, -others)
	assert.NoError(t, s.Check())
	wait(1, 0)
	apply(api.Command{Op: api.OpClose, Session: 1})
	if used := s.quotas.Used(s.quotas.Identify("a"), quota.Grants); used != 0 || s.Check() != nil {
		t.Errorf("%d events of an ended session count: %v", used, s.Check())
	}
}

// TestKeptDeadlocksAreSmall: a deadlock rejection describes the whole cycle. A client that
// acknowledges none of them must not fill every node's memory, so a retry gets the status without
// the cycle.
func TestKeptDeadlocksAreSmall(t *testing.T) {
	p := newLockers(t, 0)
	long := strings.Repeat("n", api.NameSizeMax-1)
	acquire := func(id api.SessionID, name string) api.Command {
		return p.numbered(id, api.Command{
			Op: api.OpAcquire, Wait: api.Forever, Detect: true,
			Specs: []api.LockSpec{{Name: long + name, Kind: api.KindLock, Mode: api.Exclusive}},
		})
	}
	apply(p.s, acquire(1, "a"))
	apply(p.s, acquire(2, "b"))
	apply(p.s, acquire(1, "b"))
	refused := acquire(2, "a")
	first := apply(p.s, refused)
	if links, ok := first.Cycle(); first.Status != api.StatusDeadlock || !ok || len(links) != 2 {
		t.Fatalf("%v, %d links", first.Status, len(links))
	}
	again := apply(p.s, refused)
	if again.Status != api.StatusDeadlock || again.Index != first.Index || len(again.Raw().Body) > 1 {
		t.Errorf("a retry: %v of entry %d, with %d bytes", again.Status, again.Index, len(again.Raw().Body))
	}
}

// TestKeptResponsesCount: two unacknowledged responses can make a session allocate WindowSize
// slots. One identity must not fill every node's memory with such sessions. The one that exceeds
// the quota is fenced, but keeps its locks until its TTL expires, since its client still relies on
// them.
func TestKeptResponsesCount(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	s := New()
	apply := func(c api.Command) api.Status {
		out := s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Now: s.now.Add(api.Millisecond), Commands: []api.Command{c}})
		return out[slices.IndexFunc(out, func(o api.Outcome) bool { return o.Kind == api.OutcomeResponse })].Result.Status
	}
	send := func(id api.SessionID, c api.Command) api.Status {
		c.Session = id
		return apply(c)
	}
	release := func(id api.SessionID, seq api.Seq) api.Status {
		return send(id, api.Command{Op: api.OpRelease, Seq: seq, Mark: 1, Grant: 1 << 40})
	}
	acquire := func(id api.SessionID, seq api.Seq, name api.SessionID) api.Status {
		return send(id, api.Command{
			Op: api.OpAcquire, Seq: seq, Mark: 1,
			Specs: []api.LockSpec{{Name: name.String(), Kind: api.KindLock, Mode: api.Exclusive}},
		})
	}
	open := func(id api.SessionID, by string) {
		if got := apply(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(id)}, TTL: api.Hour, Identity: by}); got !=
			api.StatusOK {
			t.Fatalf("got %v; want %v", got, api.StatusOK)
		}
		acquire(id, 1, id)
	}
	open(1, "b")
	greedy := api.SessionID(2)
	for ; ; greedy++ {
		open(greedy, "a")
		if greedy > 2*quota.ResponsesMax/api.WindowSize {
			t.Fatalf("an identity may have %d sessions with %d places each", greedy, api.WindowSize)
		}
		release(greedy, 1+api.WindowSize/2)
		if release(greedy, 2) == api.StatusSessionGone {
			break
		}
	}
	if got := release(greedy-1, 3); got != api.StatusNotHeld {
		t.Errorf("a session that was there before: %v", got)
	}
	release(1, 1+api.WindowSize/2)
	if release(1, 2) != api.StatusNotHeld {
		t.Error("another identity cannot use its session")
	}

	// A node that restores the snapshot decides the same.
	s, err := Restore(bytes.NewReader(snapshot(t, s)))
	require.NoError(t, err)
	places := func() int { return s.quotas.Used(s.quotas.Identify("a"), quota.Responses) }
	before := places()
	send(greedy-1, api.Command{Op: api.OpRenew, Seq: 1, Mark: 2 + api.WindowSize/2})
	if after := places(); after != before-(api.WindowSize-freeSlots) {
		t.Errorf("%d places before a renewal that acknowledges all, %d after it", before, after)
	}
	if got := acquire(1, 4, greedy); got != api.StatusBusy {
		t.Errorf("the lock of the session that is fenced: %v", got)
	}
	renew := func(id api.SessionID) api.Command {
		return api.Command{Op: api.OpRenew, Session: id, Seq: 2}
	}
	s.Apply(s.Applied()+1, 1, &Entry{
		Term: 1, Now: s.now.Add(api.Hour - api.Second), Commands: []api.Command{renew(1), renew(greedy)},
	})
	for range 100 { // an entry ends some sessions
		s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Now: s.now.Add(api.Second)})
	}
	if got := acquire(1, 5, greedy); got != api.StatusOK {
		t.Errorf("that lock after its TTL: %v", got)
	}
	assert.NoError(t, s.Check())
}

// A valueDriver sends the commands of several identities, and checks after each that an identity
// only got what it may have.
type valueDriver struct {
	*testing.T
	s        *State
	resource quota.Resource
	limit    int
}

func (d *valueDriver) used(by string) int {
	return d.s.quotas.Used(d.s.quotas.Identify(by), d.resource)
}

func (d *valueDriver) do(c api.Command) api.Result {
	d.Helper()
	a := d.used("a")
	b := d.used("b")
	seq := api.Seq(d.s.Applied())
	c.Session = 1
	c.Seq = seq
	c.Mark = seq
	r := d.s.Apply(d.s.Applied()+1, 1, &Entry{Term: 1, Commands: []api.Command{c}})[0].Result
	for by, before := range map[string]int{"a": a, "b": b} {
		if used := d.used(by); used > before && used > quota.Share(d.s.quotas.Total(d.resource)-used, d.limit) {
			d.Fatalf("%s %s: %s had %d, and has %d, which is more than its quota", d.resource.Name(), c.Op, by, before, used)
		}
	}
	return r
}

func (d *valueDriver) keyToken(name string) api.Token {
	if g := d.s.valueHoldOf(name); g != nil {
		return g.token
	}
	return 0
}

// A valueWriter replaces the value of a name, or deletes it if value is "". It reports whether the
// quota had room.
type valueWriter func(d *valueDriver, by, name, value string) bool

func writeRedisKey(d *valueDriver, by, name, value string) bool {
	w := api.Write{Name: name, Kind: api.WritePut, Value: value, Token: d.keyToken(name)}
	if value == "" {
		w.Kind = api.WriteDelete
	}
	return d.do(api.Command{Op: api.OpWrite, Identity: by, Writes: []api.Write{w}}).Status == api.StatusOK
}

// rewriteRedisKey writes a key twice in one command, as a node does that commits the scripts of
// several clients together.
func rewriteRedisKey(d *valueDriver, by, name, value string) bool {
	token := d.keyToken(name)
	if value == "" || token == 0 {
		return writeRedisKey(d, by, name, value)
	}
	return d.do(api.Command{Op: api.OpWrite, Identity: "another", Writes: []api.Write{
		{Name: name, Kind: api.WritePut, Value: "x" + value[1:], Token: token, Identity: by},
		{Name: name, Kind: api.WriteEnd, TTL: api.Hour, Chained: true},
		{Name: name, Kind: api.WritePut, Value: value, Identity: by, Chained: true},
		{Name: "other/" + name, Kind: api.WriteMessage, Value: "changed"},
	}}).Status == api.StatusOK
}

func writeEtcdKey(d *valueDriver, by, name, value string) bool {
	o := put(name, value, 0)
	if value == "" {
		o = keyspace.Op{Kind: keyspace.Delete, Interval: keyspace.Interval{Key: name}}
	}
	r := d.do(api.Command{Op: api.OpKeyspace, Identity: by, Body: string(AppendKeyspaceRequest(nil, thenRequest(o)))})
	a, err := DecodeKeyspaceResponse(r.KeyspaceResponse())
	return err == nil && a.Code == keyspace.OK
}

func writeLockValue(d *valueDriver, by, name, value string) bool {
	c := api.Command{
		Op: api.OpAcquire, Identity: by, Behalf: api.BehalfNobody, Proof: 7, MaxHold: api.Hour,
		Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
	}
	held := d.do(c)
	stored := d.do(api.Command{
		Op: api.OpStore, Identity: by, Specs: []api.LockSpec{{Name: name}}, Body: value,
		Within: []api.GrantRef{{Session: api.ReservedSession, Grant: held.Grant, Proof: 7}},
	})
	c = api.Command{
		Op: api.OpRelease, Identity: by, Behalf: api.BehalfNobody, Proof: 7, Grant: held.Grant,
		Specs: []api.LockSpec{{Name: name}},
	}
	if r := d.do(c); r.Status != api.StatusOK {
		d.Fatalf("release: %v", r.Status)
	}
	return stored.Status == api.StatusOK
}

// TestReplacedValuesNeedRoom: identities a and b replace each other's values. The one that gets a
// larger value needs room for all of it: if only the difference had to fit, the two could use up
// what all share, since a has room again for whatever b has taken over. Renewals and releases of a
// shared value never need room.
func TestReplacedValuesNeedRoom(t *testing.T) {
	for name, c := range map[string]struct {
		resource quota.Resource
		limit    int
		free     int // this part is left for a and b
		size     int
		write    valueWriter
	}{
		"Redis keys":           {quota.KeyBytes, quota.KeyBytesMax, 8, api.ValueSizeMax, writeRedisKey},
		"rewritten Redis keys": {quota.KeyBytes, quota.KeyBytesMax, 8, api.ValueSizeMax, rewriteRedisKey},
		"number of Redis keys": {quota.Grants, quota.GrantsMax, 20, 10, writeRedisKey},
		"etcd keys":            {quota.PairBytes, quota.PairBytesMax, 8, keyspace.ValueSizeMax, writeEtcdKey},
		"number of etcd keys":  {quota.Pairs, quota.PairsMax, 20, 10, writeEtcdKey},
		"values of locks":      {quota.StoredBytes, quota.StoredBytesMax, 8, api.StoredSizeMax, writeLockValue},
	} {
		t.Run(name, func(t *testing.T) {
			d := &valueDriver{t, New(), c.resource, c.limit}
			d.s.Apply(1, 1, &Entry{Term: 1, Commands: []api.Command{{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, TTL: api.Hour}}})
			others := c.limit - c.limit/c.free
			d.s.quotas.Add(nil, c.resource, others)
			value := func(less int, sign string) string { return strings.Repeat(sign, c.size-less) }
			keys := func(of string) (all []string) {
				for i := range 2000 {
					name := fmt.Sprintf("%s/%d", of, i)
					if !c.write(d, of, name, value(2, "v")) {
						return all
					}
					all = append(all, name)
				}
				t.Fatalf("%s has no quota", of)
				return nil
			}

			if !c.write(d, "a", "first", value(2, "v")) || !c.write(d, "b", "first", value(2, "w")) || d.used("a") > 0 ||
				d.used("b") == 0 {
				t.Fatalf("b has replaced a's value, and has %d; a has %d", d.used("b"), d.used("a"))
			}
			ofA, ofB := keys("a"), keys("b")
			if len(ofA) < 4 || len(ofB) < 4 {
				t.Fatalf("a can have %d values, b %d", len(ofA), len(ofB))
			}
			a, b := d.used("a"), d.used("b")
			for _, name := range ofA {
				if c.write(d, "b", name, value(1, "w")) {
					t.Fatalf("b has reached its quota, and gets %q", name)
				}
			}
			if d.used("a") != a || d.used("b") != b {
				t.Errorf("a refused write has changed what a and b have: %d and %d, not %d and %d", d.used("a"), d.used("b"), a, b)
			}
			for i, of := range [][]string{ofA, ofB} {
				for _, write := range []string{value(2, "v"), value(2, "w"), value(3, "w"), ""} {
					if !c.write(d, "b", of[0], write) {
						t.Errorf("b cannot renew or release value %d with %d bytes", i, len(write))
					}
				}
			}
			for range 5 { // b gets room, and takes from a what it can
				for _, name := range append(ofA, ofB...) {
					c.write(d, "b", name, value(0, "w"))
				}
				ofA = append(ofA, keys("a")...)
			}
			d.s.quotas.Add(nil, c.resource, -others)
			assert.NoError(t, d.s.Check())
		})
	}
}
