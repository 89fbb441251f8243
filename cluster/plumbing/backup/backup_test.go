package backup

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// sample returns a state with a held lock and some etcd keys, one of which has a lease.
func sample(t testing.TB) *fsm.State {
	t.Helper()
	s := fsm.New()
	put := func(key string, lease keyspace.LeaseID) string {
		r := &keyspace.Request{
			Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{{
				Kind: keyspace.Put, Interval: keyspace.Interval{Key: key}, Value: "v", Lease: lease,
			}}},
		}
		return string(fsm.AppendKeyspaceRequest(nil, r))
	}
	entry := &fsm.Entry{Term: 1, Now: 1, Commands: []api.Command{
		{Op: api.OpLevel, Nonce: api.Nonce{Lo: 1}, Level: api.LevelLatest},
		{Op: api.OpOpen, Nonce: api.Nonce{Lo: 2}, Secret: api.Secret{1}, TTL: api.Hour},
		{
			Op: api.OpAcquire, Session: 1, Seq: 1, Mark: 1,
			Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}},
		},
		{
			Op: api.OpKeyspace, Session: 1, Seq: 2, Mark: 1,
			Body: string(fsm.AppendKeyspaceRequest(nil, &keyspace.Request{Kind: keyspace.Grant, Lease: 7, TTL: 60})),
		},
		{Op: api.OpKeyspace, Session: 1, Seq: 3, Mark: 1, Body: put("config/a", 0)},
		{Op: api.OpKeyspace, Session: 1, Seq: 4, Mark: 1, Body: put("config/b", 7)},
	}}
	for _, o := range s.Apply(1, 1, entry) {
		if o.Result.Status != api.StatusOK {
			t.Fatalf("got %+v; want StatusOK", o)
		}
	}
	return s
}

func write(t testing.TB) []byte {
	t.Helper()
	var file bytes.Buffer
	if err := Write(&file, Origin{ClusterID: "c1", Node: "n1", SavedAt: time.Unix(1, 0).UTC()},
		sample(t).View()); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// A backup round-trips, and any modification of the file is detected.
func TestRead(t *testing.T) {
	file := write(t)
	origin, state, err := Read(bytes.NewReader(file))
	if err != nil || origin.ClusterID != "c1" || state.LastToken() != sample(t).LastToken() {
		t.Fatalf("got %+v, %v; want the same cluster and last token", origin, err)
	}
	for i := range file {
		flipped := slices.Clone(file)
		flipped[i] ^= 1
		if _, _, err := Read(bytes.NewReader(flipped)); err == nil {
			t.Errorf("byte %d of %d was changed, but it went undetected", i, len(file))
		}
		if _, _, err := Read(bytes.NewReader(file[:i])); !errors.Is(err, api.ErrCorrupt) {
			t.Errorf("cut after %d of %d bytes: %v", i, len(file), err)
		}
	}
	for _, version := range []string{"2", "99"} {
		other := bytes.Replace(file, fmt.Appendf(nil, "lockd-backup %d ", uint32(api.FormatVersion)),
			[]byte("lockd-backup "+version+" "), 1)
		_, _, err := Read(bytes.NewReader(other))
		if !errors.Is(err, api.ErrFormat) || errors.Is(err, api.ErrCorrupt) ||
			!strings.Contains(err.Error(), "format version "+version+",") {
			t.Errorf("format version %s: %v", version, err)
		}
	}
}

// Only keys without a lease are recreated, in requests that the state machine accepts.
func TestKeys(t *testing.T) {
	requests, keys := Keys(sample(t)), PlanOf(sample(t), admin.Restore{}).Keys
	if keys != 1 || len(requests) != 1 {
		t.Fatalf("%d keys in %d requests", keys, len(requests))
	}
	r, ok := fsm.DecodeKeyspaceRequest(requests[0])
	if !ok || len(r.Txn.Then) != 1 || r.Txn.Then[0].Key != "config/a" {
		t.Errorf("got %+v; want one put of config/a", r)
	}
}

// There is one key more than fits in a request. Each is recreated exactly once.
func TestKeysOfSeveralRequests(t *testing.T) {
	s := sample(t) // with one key
	for i := range keyspace.OpsMax {
		put := keyspace.Op{Kind: keyspace.Put, Interval: keyspace.Interval{Key: "many/" + strconv.Itoa(i)}, Value: "v"}
		r := &keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{put}}}
		seq := api.Seq(i + 5)
		s.Apply(s.Applied()+1, 1, &fsm.Entry{Term: 1, Commands: []api.Command{
			{
				Op: api.OpKeyspace, Session: 1, Seq: seq, Mark: seq,
				Body: string(fsm.AppendKeyspaceRequest(nil, r)),
			},
		}})
	}
	requests, keys := Keys(s), PlanOf(s, admin.Restore{}).Keys
	written := make(map[string]bool)
	for _, request := range requests {
		r, ok := fsm.DecodeKeyspaceRequest(request)
		if !ok || len(r.Txn.Then) > keyspace.OpsMax {
			t.Errorf("a request with %d keys", len(r.Txn.Then))
		}
		for _, put := range r.Txn.Then {
			written[put.Key] = true
		}
	}
	if len(requests) != 2 || keys != keyspace.OpsMax+1 || len(written) != keys {
		t.Errorf("%d keys, %d of them in %d requests", keys, len(written), len(requests))
	}
}

func FuzzRead(f *testing.F) {
	f.Add(write(f))
	f.Fuzz(func(t *testing.T, file []byte) {
		if _, state, err := Read(bytes.NewReader(file)); err == nil {
			Keys(state)
			PlanOf(state, admin.Restore{})
		}
	})
}

// Another client overwrites an etcd lock key without its lease, so the lock never expires. A
// restore must carry that lock, and must not recreate its key as an ordinary key, which would
// block all clients.
func TestLockWithoutALease(t *testing.T) {
	s := sample(t)
	for i, lease := range []keyspace.LeaseID{7, 0} {
		put := keyspace.Op{Kind: keyspace.Put, Interval: keyspace.Interval{Key: "q/7"}, Value: "v", Lease: lease}
		r := &keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{put}}}
		seq := api.Seq(i + 5)
		s.Apply(s.Applied()+1, 1, &fsm.Entry{
			Term: 1, Commands: []api.Command{{
				Op: api.OpKeyspace, Session: 1, Seq: seq, Mark: seq,
				Body: string(fsm.AppendKeyspaceRequest(nil, r)),
			}},
		})
		if list := new(PlanOf(s, admin.Restore{})).WithoutExpiry(); len(list) != i || i > 0 && list[0].Name != "q" {
			t.Errorf("with lease %d: got %v; want %d holds without an expiry", lease, list, i)
		}
	}
	if keys := PlanOf(s, admin.Restore{}).Keys; keys != 1 {
		t.Errorf("%d keys are restored", keys)
	}
}

// Write omits the credentials that a snapshot has.
func TestWriteOmitsSecrets(t *testing.T) {
	var want bytes.Buffer
	if _, err := sample(t).View().WriteBackup(&want); err != nil || !bytes.HasSuffix(write(t), want.Bytes()) {
		t.Errorf("got other bytes, and %v; want those of WriteBackup", err)
	}
}
