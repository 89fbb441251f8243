package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/lockd-io/lockd/internal/testing/require"
)

// The grace period after a lost cluster lasts as long as the longest lease, not the last one, and
// forever for a hold that never expires.
func TestPastHolds(t *testing.T) {
	s := New()
	acquire := func(name, value string, hold Duration) Command {
		return Command{
			Op: OpWrite, Session: 1, Incarnation: 1, Seq: Seq(name[0]),
			Writes: []Write{{Name: name, Kind: WritePut, Value: value, TTL: hold}},
		}
	}
	s.Apply(1, 1, &Entry{
		Term: 1, Commands: []Command{{Op: OpOpen, Nonce: Nonce{Hi: 1}, TTL: 10 * Second}, acquire("a", "first", 60*Second),
			acquire("b", "second", 20*Second)},
	})
	if longest := s.LongestLease(); longest != 60*Second {
		t.Errorf("the longest localLease is %v", longest)
	}
	if list, all := s.Lasting(60*Second, 10); all != 0 || list != nil {
		t.Errorf("%v of %d", list, all)
	}
	s.Apply(2, 1, &Entry{Term: 1, Commands: []Command{acquire("c", "third", 0), acquire("d", "fourth", 0)}})
	if list, all := s.Lasting(59*Second, 2); all != 3 || !slices.Equal(list, []Lasting{{"a", "first"}, {"c", "third"}}) {
		t.Errorf("%v of %d", list, all)
	}
	s.Apply(3, 1, &Entry{Term: 1, Now: Instant(55 * Second)})
	if longest := s.LongestLease(); longest != 60*Second {
		t.Errorf("its client may have extended the lock that ends in 5 s, but the longest localLease is %v", longest)
	}
}

// A Redis client's value can look like another kind of holder's owner. It still belongs to a client
// that relies on its lock.
func TestPastHoldsOfAnyValue(t *testing.T) {
	for _, value := range []string{"kept", "\x00kept", "min hold of grant 1", "a", "a\x00"} {
		s := New()
		s.Apply(1, 1, &Entry{Term: 1, Commands: []Command{{Op: OpOpen, Nonce: Nonce{Hi: 1}, TTL: 10 * Second}, {
			Op: OpWrite, Session: 1, Incarnation: 1, Seq: 1, Writes: []Write{{Name: "a", Kind: WritePut, Value: value}},
		}}})
		if _, all := s.Lasting(Hour, 10); all != 1 {
			t.Errorf("%q: %d holds without an end", value, all)
		}
		if h := s.View().Lock("a").Holders; len(h) != 1 || !h[0].ByValue || h[0].Value != value {
			t.Errorf("%q: shown as %+v", value, h)
		}
	}
}

// The longest TTL of a session counts, which is neither the first nor the last.
func TestPastSessions(t *testing.T) {
	s := New()
	open := func(n uint64, ttl Duration) Command { return Command{Op: OpOpen, Nonce: Nonce{Hi: n}, TTL: ttl} }
	s.Apply(1, 1, &Entry{Term: 1, Commands: []Command{open(1, 10*Second), open(2, 40*Second), open(3, 20*Second)}})
	if longest := s.LongestLease(); longest != 40*Second {
		t.Errorf("the longest localLease is %v", longest)
	}
}

// The lost cluster's clients might still send its IDs, so none is reused.
func TestPastNumbers(t *testing.T) {
	open := func(n uint64) Command { return Command{Op: OpOpen, Nonce: Nonce{Hi: n}, TTL: 10 * Second} }
	acquire := func(id SessionID) Command {
		return Command{
			Op: OpAcquire, Session: id, Incarnation: 1, Seq: 1, Mark: 1, Owner: "o", Wait: Forever,
			Specs: []LockSpec{{Name: "x", Kind: KindLock, Mode: Exclusive}},
		}
	}
	old := New()
	old.Apply(1, 1, &Entry{Term: 1, Commands: []Command{open(1), open(2), acquire(1), acquire(2)}})
	past := Past{Epoch: 2}
	past.Session, past.Grant, past.Waiter = old.lastSession, old.lastGrant, old.lastWaiter
	s := New()
	s.Apply(1, 1, &Entry{
		Term: 1, Commands: []Command{{Op: OpRecover, Nonce: Nonce{Hi: 1}, Past: &past}, open(1), open(2), acquire(3),
			acquire(4)},
	})
	before, after := old.View().Lock("x"), s.View().Lock("x")
	if len(after.Waiters) != 1 || after.Waiters[0].Turn <= before.Waiters[0].Turn ||
		after.Holders[0].Token <= before.Holders[0].Token {
		t.Errorf("%+v after %+v", after, before)
	}
	if id := s.grantsOf(3)[0].id; id <= old.grantsOf(1)[0].id {
		t.Errorf("grant %v comes again", id)
	}
}

// Two operators restore two backups concurrently. The second one's parts are not mixed into the
// first.
func TestPartsOfOneBackup(t *testing.T) {
	s := New()
	part := func(backup, n uint64) Status {
		s.Apply(s.applied+1, 1, &Entry{Term: 1, Commands: []Command{
			{Op: OpRecover, Nonce: Nonce{Hi: backup, Lo: n}, Past: &Past{Epoch: 7}, MaxHold: Forever},
		}})
		return s.out[0].Result.Status
	}
	if begun, other, next := part(1, 0), part(2, 1), part(1, 1); begun != StatusOK || other != StatusBusy ||
		next != StatusOK {
		t.Errorf("begun: %v, of another: %v, next: %v", begun, other, next)
	}
}

// A cluster that was restored many times remembers its most recent predecessors.
func TestPastClusters(t *testing.T) {
	past := Past{}
	for i := range 2 * clustersMax {
		old := New()
		old.recovery.clusters = past.Clusters
		past = old.Past(string(rune('A' + i)))
	}
	if n := len(past.Clusters); n != clustersMax || past.Clusters[0] != "`" || past.Clusters[1] != "_" {
		t.Errorf("%q", past.Clusters)
	}
}

// An entry expires a limited number of locks. An overdue one is extended by almost nothing in the
// same entry, and survives a snapshot.
func TestOverdueHoldInASnapshot(t *testing.T) {
	s := New()
	write := func(n int, w Write) Command {
		w.Name = fmt.Sprintf("%05d", n)
		return Command{Op: OpWrite, Session: 1, Incarnation: 1, Seq: Seq(n + 1), Mark: Seq(n + 1), Writes: []Write{w}}
	}
	all := []Command{{Op: OpOpen, Nonce: Nonce{Hi: 1}, TTL: Hour}}
	for n := range SweepMax + 1 {
		all = append(all, write(n, Write{Kind: WritePut, Value: "o", TTL: Second + Duration(n)}))
	}
	s.Apply(1, 1, &Entry{Term: 1, Now: 1, Commands: all})
	late := write(SweepMax, Write{Kind: WritePut, Value: "o", Token: s.LastToken(), TTL: KeepTTL})
	late.Seq, late.Mark = SweepMax+2, SweepMax+2
	s.Apply(2, 1, &Entry{Term: 1, Now: Instant(60 * Second), Commands: []Command{late}})
	if !slices.ContainsFunc(s.out, func(o Outcome) bool {
		return o.Kind == OutcomeResponse && o.Result.Status == StatusOK
	}) {
		t.Fatalf("it was not extended: %+v", s.out)
	}
	var file bytes.Buffer
	_, err := s.View().WriteTo(&file)
	require.NoError(t, err)
	if _, err := Restore(&file); err != nil {
		t.Error(err)
	}
}

// A backup is not restored into a cluster that has any lock, value, etcd key or lease.
func TestRecoveryNeedsUnusedState(t *testing.T) {
	for _, use := range [][]string{
		{"s1#1 acquire x"}, {"s1#1 keyspace grant 1"}, {"s1#1 keyspace then put:k=v"},
		{"s1#1 acquire x", "s1#2 store x within=s1/g1/a value=v", "s1#3 release g1"},
	} {
		s := New()
		play(t, s, append([]string{"open a"}, use...)...)
		if got := play(t, s, "recover r epoch=2").Status; got != StatusBusy {
			t.Errorf("after %q: %v", use, got)
		}
	}
}
