package machine

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi"
)

// A client that learns that no key is ahead of it considers itself the holder. So a node must not
// report that if it has not applied the revision in question, or if it knows an older key.
func TestNoneCreatedUntil(t *testing.T) {
	m, queue := newTestMachine(t), keyspace.Interval{Key: "n/", End: "n0"}
	m.run(fsm.Check{}, openCommand(1))
	change := func(o keyspace.Op) keyspace.Revision {
		r := keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{o}}}
		seq := api.Seq(m.index)
		m.run(fsm.Check{}, api.Command{
			Op: api.OpKeyspace, Session: 1, Seq: seq, Mark: seq,
			Body: string(fsm.AppendKeyspaceRequest(nil, &r)),
		})
		return m.KeyspaceRevision()
	}
	ahead := keyspace.Interval{Key: "n/a"}
	first := change(keyspace.Op{Kind: keyspace.Put, Interval: ahead})
	own := change(keyspace.Op{Kind: keyspace.Put, Interval: keyspace.Interval{Key: "n/b"}})
	check := func(last keyspace.Revision, want bool) {
		t.Helper()
		if now, count, none := m.NoneCreatedUntil(last, queue); none != want ||
			none && (now != m.KeyspaceRevision() || count != 1) {
			t.Errorf("until %d: %d, %d keys, %t", last, now, count, none)
		}
	}
	check(own-1, false)
	gone := change(keyspace.Op{Kind: keyspace.Delete, Interval: ahead})
	check(first, true)
	check(own-1, true)
	if _, _, none := m.NoneCreatedUntil(gone+1, keyspace.Interval{Key: "z/", End: "z0"}); none {
		t.Error("a node answers for a revision that it has not applied")
	}
	m.run(fsm.Check{Index: 1, Hash: 7}) // the leader had another hash
	check(own-1, false)
	over, cancel := context.WithCancel(context.Background())
	cancel()
	if events, err := m.KeyspaceEvents(over, first, nil); len(events) > 0 || !errors.Is(err, lockapi.ErrUnavailable) {
		t.Errorf("a node with a mismatch reports %d changes, and %v: a reader must not take them for all", len(events), err)
	}
}

// A reader that has all changes up to a revision asks only for later ones, so the batch limit must
// not split a transaction.
func TestKeyspaceEventsOfOneRevision(t *testing.T) {
	m := newTestMachine(t)
	m.run(fsm.Check{}, openCommand(1))
	put := func(keys ...string) {
		r := keyspace.Request{Kind: keyspace.Transact}
		for _, key := range keys {
			r.Txn.Then = append(r.Txn.Then, keyspace.Op{Kind: keyspace.Put, Interval: keyspace.Interval{Key: key}})
		}
		seq := api.Seq(m.index)
		m.run(fsm.Check{}, api.Command{
			Op: api.OpKeyspace, Session: 1, Seq: seq, Mark: seq,
			Body: string(fsm.AppendKeyspaceRequest(nil, &r)),
		})
	}
	for range 256 - 1 {
		put("x")
	}
	put("a", "b")
	put("x")
	events, err := m.KeyspaceEvents(t.Context(), 1, nil)
	if err != nil || len(events) != 256+1 { // entries wait until they are read
		t.Fatalf("%d changes: %v", len(events), err)
	}
	if events, err = m.KeyspaceEvents(t.Context(), events[1].Revision, nil); err != nil || len(events) != 256 {
		t.Errorf("%d changes from the second revision on: %v", len(events), err)
	}
}

// A waiting watcher wakes for a new key, and for a restored backup, which discards the history.
func TestKeyspaceWatcherWakes(t *testing.T) {
	put := keyspace.Request{Kind: keyspace.Transact}
	put.Txn.Then = []keyspace.Op{{Kind: keyspace.Put, Interval: keyspace.Interval{Key: "k"}}}
	for _, c := range []struct {
		command api.Command
		events  int
		err     error
	}{
		{api.Command{
			Op: api.OpKeyspace, Session: 1, Seq: 1, Mark: 1,
			Body: string(fsm.AppendKeyspaceRequest(nil, &put)),
		}, 1, nil},
		{api.Command{Op: api.OpRecover, Nonce: api.Nonce{Hi: 1}, Floor: 1 << 49}, 0, keyspace.ErrCompacted},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newTestMachine(t)
			m.run(fsm.Check{}, openCommand(1))
			go func() {
				synctest.Wait()
				idle := m.keysChanged.wait()
				m.run(fsm.Check{}, openCommand(2))
				if m.keysChanged.wait() != idle {
					t.Error("an entry without key changes woke the watchers")
				}
				m.run(fsm.Check{}, c.command)
			}()
			events, err := m.KeyspaceEvents(t.Context(), 1, make([]*keyspace.Event, eventBatchMax))
			if n := len(events) - eventBatchMax; n != c.events || !errors.Is(err, c.err) {
				t.Errorf("%v: %d events, %v", c.command.Op, n, err)
			}
		})
	}
}

// While a lost cluster's clients might still hold locks, no etcd client is first in its queue.
func TestGracePeriod(t *testing.T) {
	m := newTestMachine(t)
	m.run(fsm.Check{}, api.Command{Op: api.OpRecover, Nonce: api.Nonce{Hi: 1}, Floor: 1 << 49, MaxHold: 2})
	for _, want := range []bool{true, true, false} { // each entry takes one unit of time
		_, _, none := m.NoneCreatedUntil(m.KeyspaceRevision(), keyspace.Interval{Key: "n/", End: "n0"})
		if m.InGracePeriod() != want || none == want {
			t.Errorf("at %d: grace period: %t, first: %t", m.Facts().Now, m.InGracePeriod(), none)
		}
		m.run(fsm.Check{})
	}
	if newTestMachine(t).InGracePeriod() {
		t.Error("a new machine is in a grace period")
	}
}
