package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/test/kit"
)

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
