package fsm

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/test/kit"
)

// etcd's Go client (3.7.1, deadlineLoop in client/v3/lease.go) looks for expired leases once a
// second. A partitioned holder therefore keeps working for up to a second after its TTL, and the
// lease must outlast that.
//
//fault:etcd-lease-grace-too-short
func TestEtcdLeaseOutlastsItsClient(t *testing.T) {
	s := New()
	play(t, s, "open a ttl=1h", "s1#1 keyspace grant 1 ttl=5")
	const end = api.Instant(6500 * api.Millisecond)
	for _, now := range []api.Instant{end - 1, end} {
		s.Apply(s.applied+1, s.term, &Entry{Term: s.term, Now: now})
		if _, leases := s.space.Sizes(); (leases == 1) != (now < end) {
			t.Errorf("%d leases at %d ns, want the lease to end 1.5 s after its TTL of 5 s", leases, now)
		}
	}
}

// TestPlaceholderKeepsNoEntry: a decoded entry's strings alias one buffer of up to EntrySizeMax,
// which nothing that outlives the entry may pin.
func TestPlaceholderKeepsNoEntry(t *testing.T) {
	s := New()
	var decoded Entry
	apply := func(c api.Command) {
		t.Helper()
		require.NoError(t, DecodeEntry(encodeEntry(&Entry{Term: 1, Commands: []api.Command{c}}), &decoded))
		if out := s.Apply(s.Applied()+1, 1, &decoded); out[0].Result.Status != api.StatusOK {
			t.Fatalf("%+v: got %+v; want StatusOK", c, out)
		}
	}
	apply(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, Secret: api.Secret{1}, TTL: api.Hour})
	put := func(seq api.Seq, value string, token api.Token) {
		apply(api.Command{
			Op: api.OpWrite, Session: 1, Seq: seq, Mark: seq,
			Writes: []api.Write{{Name: "x", Token: token, Kind: api.WritePut, Value: value, TTL: api.Hour}},
		})
	}
	put(1, "first", 0)
	look := keyspace.Op{Kind: keyspace.Get, Interval: keyspace.Interval{Key: "x/", End: "x0"}}
	apply(api.Command{Op: api.OpKeyspace, Session: 1, Seq: 2, Mark: 2,
		Body: string(AppendKeyspaceRequest(nil, &keyspace.Request{
			Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{look}},
		}))})
	put(3, "second", s.valueHoldOf("x").token)
	p, found := s.placeholders.Min()
	if !found || p.owner != "second" {
		t.Fatalf("got %+v; want the placeholder of second", p)
	}
	if unsafe.StringData(p.name) != unsafe.StringData(s.lock("x").name) {
		t.Error("the name is a part of the entry")
	}
}

// keyspaceCommand is a request of session 4 of the example state.
func keyspaceCommand(seq api.Seq, r *keyspace.Request) api.Command {
	return api.Command{
		Op: api.OpKeyspace, Session: 4, Seq: seq, Mark: 20, Body: string(AppendKeyspaceRequest(nil, r)),
	}
}

func put(key, value string, lease keyspace.LeaseID) keyspace.Op {
	return keyspace.Op{Kind: keyspace.Put, Interval: keyspace.Interval{Key: key}, Value: value, Lease: lease}
}

func thenRequest(ops ...keyspace.Op) *keyspace.Request {
	return &keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: ops}}
}

// TestManyDeletesRestore deletes as many keys in one revision as can be deleted.
func TestManyDeletesRestore(t *testing.T) {
	s, seq := keyspaceState(t), api.Seq(20)
	apply := func(r *keyspace.Request) {
		c := keyspaceCommand(seq, r)
		c.Mark = seq
		if out := s.Apply(s.Applied()+1, 1,
			&Entry{Term: 1, Commands: []api.Command{c}}); out[0].Result.Status != api.StatusOK ||
			out[0].Result.KeyspaceResponse()[0] != 0 {
			t.Fatalf("got %+v; want success", out[0].Result)
		}
		seq++
	}
	for i := 0; i < keyspace.DeletesMax; i += keyspace.OpsMax {
		ops := make([]keyspace.Op, keyspace.OpsMax)
		for k := range ops {
			ops[k] = put(fmt.Sprintf("many/x%d", i+k), "", 0)
		}
		apply(thenRequest(ops...))
	}
	apply(thenRequest(keyspace.Op{Kind: keyspace.Delete, Interval: keyspace.Interval{Key: "many/", End: "many0"}}))
	restored(t, s)
}

// TestLargeResponsesRestore fills the window of a session with the largest responses.
func TestLargeResponsesRestore(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	s := keyspaceState(t)
	ops := []keyspace.Op{}
	for i := range 3 {
		ops = append(ops, put(fmt.Sprintf("large/%d", i), strings.Repeat("v", keyspace.ValueSizeMax), 0))
	}
	e := Entry{Term: 1, Commands: []api.Command{keyspaceCommand(20, thenRequest(ops...))}}
	read := thenRequest(keyspace.Op{Kind: keyspace.Get, Interval: keyspace.Interval{Key: "large/", End: "large0"}})
	for seq := api.Seq(21); seq < 20+api.WindowSize; seq++ {
		e.Commands = append(e.Commands, keyspaceCommand(seq, read))
	}
	for _, o := range s.Apply(s.Applied()+1, 1, &e) {
		if o.Result.Status != api.StatusOK {
			t.Fatalf("got %+v; want %+v", o.Result.Status, api.StatusOK)
		}
	}
	restored(t, s)
}

// TestLeaseIDIsNotALockName lets the keyspace generate a lease ID, and uses it in the name of a
// single-key lock. The key must not join another lock's queue, or other clients could acquire its
// own lock.
func TestLeaseIDIsNotALockName(t *testing.T) {
	s := keyspaceState(t)
	number := s.LastToken() + 1
	name := fmt.Sprintf("/locks/%d", number)
	out := s.Apply(s.Applied()+1, 1, &Entry{
		Term: 1, Commands: []api.Command{keyspaceCommand(20, &keyspace.Request{Kind: keyspace.Grant, TTL: 60})},
	})
	a, err := DecodeKeyspaceResponse(out[0].Result.KeyspaceResponse())
	require.NoError(t, err)
	lock := thenRequest(put(name, "", a.Leases[0].ID))
	lock.Txn.If = []keyspace.Compare{{Interval: keyspace.Interval{Key: name}, Field: keyspace.FieldCreated}}
	out = s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Commands: []api.Command{
		keyspaceCommand(21, lock),
		{
			Op: api.OpAcquire, Session: 4, Seq: 22, Mark: 20,
			Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
		},
	}})
	if got := out[1].Result.Status; got != api.StatusBusy {
		t.Fatalf("a client of etcd has %q by lease %d, and another acquired it: %v", name, a.Leases[0].ID, got)
	}
}

// TestHistoryIsInOrder deletes a key whose hold has a placeholder, and makes another key in the
// same transaction. The state machine deletes the placeholder, at a later revision.
func TestHistoryIsInOrder(t *testing.T) {
	s, seq := New(), api.Seq(0)
	apply := func(c api.Command) {
		t.Helper()
		if out := s.Apply(s.Applied()+1, 1,
			&Entry{Term: 1, Commands: []api.Command{c}}); out[0].Result.Status != api.StatusOK {
			t.Fatalf("got %+v; want StatusOK", out[0].Result)
		}
	}
	do := func(r *keyspace.Request) {
		t.Helper()
		seq++
		apply(api.Command{
			Op: api.OpKeyspace, Session: 1, Seq: seq, Mark: seq, Body: string(AppendKeyspaceRequest(nil, r)),
		})
	}
	apply(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1, Lo: 1}, TTL: api.Second})
	do(&keyspace.Request{Kind: keyspace.Grant, Lease: 7, TTL: 60})
	n := keyspace.Interval{Key: "n"}
	do(&keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{
		If: []keyspace.Compare{{Interval: n, Field: keyspace.FieldCreated}}, Then: []keyspace.Op{put("n", "", 7)},
	}})
	do(thenRequest(keyspace.Op{Kind: keyspace.Get, Interval: keyspace.Interval{Key: "n/", End: "n0"}}))
	do(thenRequest(keyspace.Op{Kind: keyspace.Delete, Interval: n}, put("other", "", 0)))
	changes := s.Keyspace().Changes()
	if len(changes) != 3 || changes[0].Revision != changes[1].Revision || changes[2].Revision <= changes[1].Revision {
		for _, e := range changes {
			t.Errorf("got %d %q; want two changes in one revision, and a third in a later one", e.Revision, e.Key())
		}
	}
}

// TestLongQueuesHideNoOtherKeys: more clients share a lock than can get keys in one transaction.
// Others still use single keys below its name.
func TestLongQueuesHideNoOtherKeys(t *testing.T) {
	c := newCosts()
	for i := range keyspace.ShownMax + 1 {
		c.do(api.Command{
			Op: api.OpAcquire, Session: 2, Owner: fmt.Sprint(i),
			Specs: []api.LockSpec{{Name: "config", Kind: api.KindLock, Mode: api.Shared}},
		})
	}
	c.do(c.keyspace(&keyspace.Request{Kind: keyspace.Grant, Lease: 7, TTL: 60}))
	code := func(r *keyspace.Request) keyspace.Code {
		t.Helper()
		result := c.do(c.keyspace(r))
		a, err := DecodeKeyspaceResponse(result.KeyspaceResponse())
		require.NoError(t, err)
		return a.Code
	}
	db := keyspace.Interval{Key: "config/db"}
	get := thenRequest(keyspace.Op{Kind: keyspace.Get, Interval: db})
	create := thenRequest(put("config/db", "v", 7))
	create.Txn.If = []keyspace.Compare{{Interval: db, Field: keyspace.FieldCreated}}
	for name, r := range map[string]*keyspace.Request{
		"put": thenRequest(put("config/db", "v", 0)), "get": get,
		"delete": thenRequest(keyspace.Op{Kind: keyspace.Delete, Interval: db}), "put if new, with a lease": create,
	} {
		if got := code(r); got != keyspace.OK {
			t.Errorf("%s: code %d", name, got)
		}
	}
	if key := c.s.View().Keyspace().HiddenQueue(&get.Txn); key != (keyspace.Interval{}) {
		t.Errorf("a read of one key needs an entry in the log, which gives keys to all who share the lock: %v", key)
	}
	if got := code(thenRequest(put("config/7", "", 7))); got != keyspace.Full {
		t.Errorf("a client can wait for the lock, and does not see who is ahead of it: code %d", got)
	}
}

// Holders and waiters together count against the placeholders that a transaction may create.
func TestShowQueueLimit(t *testing.T) {
	s := New()
	play(t, s, "open a", "s1#1 acquire x", "s1#2 acquire x owner=o wait=forever")
	for most, want := range []string{"2 0", "2 0", "2 2"} {
		wantPrinted(t, want, (*keyspaceLocks)(s).ShowQueue("x", most), s.placeholders.Len())
	}
}

// keyspaceState is the example state with keys and leases, some of them in the queues of locks.
func keyspaceState(t testing.TB) *State {
	t.Helper()
	s := exampleState(t)
	e := Entry{Term: 1, Now: s.Now()}
	for _, line := range []string{
		"s4#5 keyspace grant 7 ttl=60", "s4#6 keyspace grant 8 ttl=60", "s4#7 keyspace lock x/7", "s4#8 keyspace lock a/7",
		"s4#9 keyspace lock a/8", "s4#10 keyspace single b 8", "s4#11 keyspace single y 8",
		"s4#12 keyspace then put:a=1 put:c/1@8",
	} {
		e.Commands = append(e.Commands, parseCommand(t, line))
	}
	s.Apply(s.Applied()+1, 1, &e)
	require.NoError(t, s.Check())
	return s
}

// FuzzKeyspaceRequest runs what it decodes.
func FuzzKeyspaceRequest(f *testing.F) {
	for _, b := range collect(f).commands {
		var c api.Command
		if _, err := decodeCommand(b, &c); err == nil && c.Op == api.OpKeyspace {
			f.Add(c.Body)
		}
	}
	f.Fuzz(func(t *testing.T, body string) {
		var r *keyspace.Request
		var ok bool
		checkAllocation(t, len(body), 400, func() { r, ok = DecodeKeyspaceRequest(body) })
		if !ok {
			return
		}
		if again := string(AppendKeyspaceRequest(nil, r)); again != body {
			t.Fatalf("%+v\nis %x, was %x", r, again, body)
		}
		s := keyspaceState(t)
		out := s.Apply(s.Applied()+1, 1, &Entry{Term: 1, Commands: []api.Command{
			{Op: api.OpKeyspace, Session: 4, Seq: 20, Body: body},
		}})
		result := &out[0].Result
		if _, err := DecodeKeyspaceResponse(result.KeyspaceResponse()); result.Status == api.StatusOK && err != nil {
			t.Fatalf("the answer to %+v: %v", r, err)
		}
		require.NoError(t, s.Check())
		restored(t, s)
		exercise(t, s)
	})
}

func encodeResponse(a *keyspace.Response) string {
	x := codec.Coder[string]{}
	codeResponse(&x, a)
	return string(x.Out)
}

func FuzzDecodeKeyspaceResponse(f *testing.F) {
	for _, b := range collect(f).outcomes {
		var o api.Outcome
		if _, err := api.DecodeOutcome(b, &o); err == nil && o.Result.KeyspaceResponse() != "" {
			f.Add(o.Result.KeyspaceResponse())
		}
	}
	f.Fuzz(func(t *testing.T, body string) {
		var a *keyspace.Response
		var err error
		checkAllocation(t, len(body), 100, func() { a, err = DecodeKeyspaceResponse(body) })
		if err != nil {
			return
		}
		if again := encodeResponse(a); again != body {
			t.Fatalf("%+v\nis %x, was %x", a, again, body)
		}
	})
}

// keyspaceLoad has requests to the keyspace, each with its own lease.
type keyspaceLoad struct {
	*workload
	made int
}

func (w *keyspaceLoad) request(r *keyspace.Request) {
	c := w.next(0)
	c.Op, c.Body = api.OpKeyspace, string(AppendKeyspaceRequest(nil, r))
	w.add(c)
}

func (w *keyspaceLoad) key(i int) string { return fmt.Sprintf("service/%08d/%x", i, leaseOf(i)) }

func leaseOf(i int) keyspace.LeaseID { return keyspace.LeaseID(1<<56 + i) }

func (w *keyspaceLoad) grant(n int) {
	for ; n > 0; n-- {
		w.request(&keyspace.Request{Kind: keyspace.Grant, Lease: leaseOf(w.made), TTL: 60})
		w.made++
	}
	w.apply()
}

func (w *keyspaceLoad) lock(i int) {
	client := etcdClient{name: fmt.Sprintf("service/%08d", i), key: w.key(i), lease: leaseOf(i)}
	w.request(client.lockTxn())
}

func (w *keyspaceLoad) unlock(i int) {
	w.request(&keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{
		Then: []keyspace.Op{{Interval: keyspace.Interval{Key: w.key(i)}, Kind: keyspace.Delete}},
	}})
}

// BenchmarkKeyspace applies the transactions with which etcd's own library locks and unlocks, and
// renewals, while there are 100,000 other locks. The time is per request.
func BenchmarkKeyspace(b *testing.B) {
	const held, batch = 100_000, 256
	w := &keyspaceLoad{workload: newWorkload(b, 1, 0)}
	w.grant(held + batch)
	for i := range held {
		w.lock(i)
	}
	w.apply()
	var lock, unlock, renew []api.Command
	fill := func(to *[]api.Command, request func(int)) {
		for i := range batch {
			request(held + i)
		}
		*to = append(*to, w.e.Commands...)
		w.e.Commands = w.e.Commands[:0]
	}
	fill(&lock, w.lock)
	fill(&unlock, w.unlock)
	fill(&renew, func(i int) {
		w.request(&keyspace.Request{Kind: keyspace.Renew, Renewals: []keyspace.Renewal{{Lease: leaseOf(i)}}})
	})
	run := func(commands []api.Command) {
		for _, c := range commands {
			n := w.next(0)
			c.Seq, c.Mark = n.Seq, n.Mark
			w.e.Commands = append(w.e.Commands, c)
		}
		w.apply()
	}
	b.Run("lock+unlock", func(b *testing.B) {
		b.ReportAllocs()
		for n := 0; n < b.N; n += 2 * batch {
			run(lock)
			run(unlock)
		}
	})
	b.Run("renew", func(b *testing.B) {
		b.ReportAllocs()
		for n := 0; n < b.N; n += batch {
			run(renew)
		}
	})
}

// BenchmarkKeyspaceMemory reports the bytes of an idle lease, and of a held lock of etcd's own
// library without its lease.
func BenchmarkKeyspaceMemory(b *testing.B) {
	const n = 100_000
	for range b.N {
		w := &keyspaceLoad{workload: newWorkload(b, 1, 0)}
		before := heapInUse()
		w.grant(n)
		leases := heapInUse()
		for i := range n {
			w.lock(i)
		}
		w.apply()
		keys := heapInUse()
		b.ReportMetric(float64(leases-before)/n, "B/lease")
		b.ReportMetric(float64(keys-leases)/n, "B/lock")
		runtime.KeepAlive(w)
	}
}

// heapInUse is the size of all reachable objects.
func heapInUse() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}
