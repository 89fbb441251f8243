package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/quota"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// The grace period covers the spans of sessionless holds and waiters, unless they are long.
//
//fault:long-hold-stops-all
func TestLongestLease(t *testing.T) {
	for line, want := range map[string]string{
		"s1#2 write k put=v life=1m":                     "1m0s",
		"s1#2 write k put=v life=5m":                     "5m0s",
		"s1#2 write k put=v life=5m1ns":                  "10s",
		"s1#2 write k put=v":                             "10s",
		"s1#2 acquire y for=none max=1m":                 "1m0s",
		"s1#2 acquire x for=none max=1m wait=1m":         "1m0s",
		"s1#2 acquire x for=none max=1h wait=1m":         "10s",
		"s1#2 acquire x by=a/1 note=a life=1m wait=1m":   "1m0s",
		"s1#2 acquire x by=a/1 note=a life=2h wait=1m":   "10s",
		"s1#2 acquire y by=a/1 note=a life=2h":           "10s",
		"s1#2 acquire x owner=o max=1m wait=1m":          "10s",
		"s1#2 acquire y min=1m\ns1#3 release g2":         "10s",
		"s1#2 keyspace grant 1 ttl=3600":                 instant(api.Instant(api.Hour + keyspace.LeaseGrace)),
		"s1#2 keyspace grant 1 ttl=86400":                "24h0m1.5s",
		"s1#2 keyspace grant 1 ttl=86401":                "10s",
		"s1#2 write k put=v life=1m\nopen b ttl=24h":     "24h0m0s",
		"s1#2 write k put=v life=1m\ns1#3 write l put=v": "1m0s",
	} {
		s := New()
		play(t, s, append([]string{"open a", "s1#1 acquire x"}, strings.Split(line, "\n")...)...)
		s.Apply(s.applied+1, 1, &Entry{Term: 1, Now: api.Instant(9 * api.Second)}) // a client can extend by the whole span
		if got := instant(api.Instant(s.LongestLease())); got != want {
			t.Errorf("%q: got %s; want %s", line, got, want)
		}
	}
}

// A Redis client's value can look like another kind of holder's owner. It still belongs to a client
// that relies on its lock.
func TestPastHoldsOfAnyValue(t *testing.T) {
	for _, value := range []string{"kept", "\x00kept", "min hold of grant 1", "a", "a\x00"} {
		s := New()
		s.Apply(1, 1,
			&Entry{Term: 1, Commands: []api.Command{{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: 10 * api.Second}, {
				Op: api.OpWrite, Session: 1, Seq: 1,
				Writes: []api.Write{{Name: "a", Kind: api.WritePut, Value: value}},
			}}})
		if all := s.Carried(); len(all) != 1 {
			t.Errorf("%q: got %+v; want one carried hold", value, all)
		}
		if h := s.View().Lock("a").Holders; len(h) != 1 || !h[0].ByValue || h[0].Value != value {
			t.Errorf("%q: shown as %+v", value, h)
		}
	}
}

// The longest TTL of a session counts, which is neither the first nor the last.
func TestPastSessions(t *testing.T) {
	s := New()
	open := func(n uint64, ttl api.Duration) api.Command {
		return api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: n}, TTL: ttl}
	}
	s.Apply(1, 1, &Entry{
		Term: 1, Commands: []api.Command{open(1, 10*api.Second), open(2, 40*api.Second), open(3, 20*api.Second)},
	})
	if longest := s.LongestLease(); longest != 40*api.Second {
		t.Errorf("the longest lease is %v", longest)
	}
}

// The lost cluster's clients might still send its IDs, so none is reused.
func TestPastNumbers(t *testing.T) {
	open := func(n uint64) api.Command {
		return api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: n}, TTL: 10 * api.Second}
	}
	acquire := func(id api.SessionID) api.Command {
		return api.Command{
			Op: api.OpAcquire, Session: id, Seq: 1, Mark: 1, Owner: "o", Wait: api.Forever,
			Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}},
		}
	}
	old := New()
	old.Apply(1, 1, &Entry{Term: 1, Commands: []api.Command{open(1), open(2), acquire(1), acquire(2)}})
	floor := old.FloorAfter(0)
	first := api.SessionID(floor/tokensPerSession) + 1
	s := New()
	s.Apply(1, 1, &Entry{
		Term: 1,
		Commands: []api.Command{{Op: api.OpRecover, Nonce: api.Nonce{Hi: 1}, Floor: floor}, open(1), open(2),
			acquire(first), acquire(first + 1)},
	})
	before, after := old.View().Lock("x"), s.View().Lock("x")
	if len(after.Waiters) != 1 || s.waitersOf(first + 1)[0].turn <= old.waitersOf(2)[0].turn ||
		after.Holders[0].Token <= before.Holders[0].Token {
		t.Errorf("%+v after %+v", after, before)
	}
	if id := s.grantsOf(first)[0].id; id <= old.grantsOf(1)[0].id {
		t.Errorf("grant %v comes again", id)
	}
}

// A state that has ever been used accepts only a forced recovery, and then only while it is empty.
//
//fault:use-not-recorded
//fault:forced-restore-overwrites
func TestWhichStatesAcceptRecovery(t *testing.T) {
	for history, want := range map[string]string{
		"read r":                     "ok ok",
		"s1#1 close":                 "ok ok",
		"s1#1 release g1":            "ok ok",
		"s1#1 keyspace revoke 1":     "ok ok",
		"s1#1 acquire x\ns1#2 close": "busy ok",
		"s1#1 keyspace grant 1 ttl=9\ns1#2 keyspace revoke 1": "busy ok",
		"s1#1 acquire x": "busy busy",
		"s1#1 acquire x\ns1#2 store x value=v within=s1/g1/a\ns1#3 close": "busy busy",
		"s1#1 job x expect=1h":          "busy busy",
		"s1#1 keyspace then put:key":    "busy busy",
		"s1#1 keyspace grant 1 ttl=9":   "busy busy",
		"recover first floor=t9 max=0s": "busy busy",
	} {
		s := New()
		play(t, s, append([]string{"open a"}, strings.Split(history, "\n")...)...)
		status := func(line string) api.Status {
			target := restored(t, s)
			target.Apply(s.applied+1, 1, &Entry{Commands: []api.Command{parseCommand(t, line)}})
			return target.out[0].Result.Status
		}
		if got := fmt.Sprint(status("recover r floor=t640"), " ", status("recover r floor=t640 force")); got != want {
			t.Errorf("%q: got %s without and with force; want %s", history, got, want)
		}
	}
}

// An etcd lock is either waited for or carried, and the limit is on the TTL that its client chose.
func TestEtcdLockOfADay(t *testing.T) {
	for ttl, want := range map[int]int{86400: 0, 86401: 1} {
		s := New()
		play(t, s, "open a", fmt.Sprint("s1#1 keyspace grant 1 ttl=", ttl), "s1#2 keyspace lock x/1")
		if got := len(s.Carried()); s.locks.Len() != 1 || got != want {
			t.Errorf("a TTL of %d s: %d of %d locks are carried, want %d of 1", ttl, got, s.locks.Len(), want)
		}
	}
}

// Two operators restore two backups concurrently. The second one's parts are not mixed into the
// first.
func TestPartsOfOneBackup(t *testing.T) {
	s := New()
	part := func(backup, n uint64) api.Status {
		s.Apply(s.applied+1, 1, &Entry{Term: 1, Commands: []api.Command{
			{Op: api.OpRecover, Nonce: api.Nonce{Hi: backup, Lo: n}, Floor: 1 << 49, MaxHold: api.Forever},
		}})
		return s.out[0].Result.Status
	}
	begun := part(1, 0)
	other := part(2, 1)
	next := part(1, 1)
	if begun != api.StatusOK || other != api.StatusBusy ||
		next != api.StatusOK {
		t.Errorf("begun: %v, of another: %v, next: %v", begun, other, next)
	}
}

// A cluster that was restored many times remembers its most recent predecessors.
func TestPastClusters(t *testing.T) {
	past := api.Past{}
	for i := range 2 * codec.ClustersMax {
		old := New()
		old.recovery.clusters = past.Clusters
		past = old.Past(string(rune('A' + i)))
	}
	if n := len(past.Clusters); n != codec.ClustersMax || past.Clusters[0] != "`" || past.Clusters[1] != "_" {
		t.Errorf("got %q; want the %d latest clusters, newest first", past.Clusters, codec.ClustersMax)
	}
}

// An entry expires a limited number of locks. An overdue one is extended by almost nothing in the
// same entry, and survives a snapshot.
func TestOverdueHoldInASnapshot(t *testing.T) {
	s := New()
	write := func(n int, w api.Write) api.Command {
		w.Name = fmt.Sprintf("%05d", n)
		return api.Command{
			Op: api.OpWrite, Session: 1, Seq: api.Seq(n + 1), Mark: api.Seq(n + 1), Writes: []api.Write{w},
		}
	}
	all := []api.Command{{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: api.Hour}}
	for n := range SweepMax + 1 {
		all = append(all, write(n, api.Write{Kind: api.WritePut, Value: "o", TTL: api.Second + api.Duration(n)}))
	}
	s.Apply(1, 1, &Entry{Term: 1, Now: 1, Commands: all})
	late := write(SweepMax, api.Write{Kind: api.WritePut, Value: "o", Token: s.LastToken(), TTL: api.KeepTTL})
	late.Seq, late.Mark = SweepMax+2, SweepMax+2
	s.Apply(2, 1, &Entry{Term: 1, Now: api.Instant(60 * api.Second), Commands: []api.Command{late}})
	if !slices.ContainsFunc(s.out, func(o api.Outcome) bool {
		return o.Kind == api.OutcomeResponse && o.Result.Status == api.StatusOK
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
		if got := play(t, s, "recover r floor=t9").Status; got != api.StatusBusy {
			t.Errorf("after %q: %v", use, got)
		}
	}
}

// A cluster that ends without a successor must report the holds that no grace period covers.
func TestStoresLongHolds(t *testing.T) {
	for life, want := range map[string]bool{"0s": true, "5m": false, "6m": true} {
		s := New()
		play(t, s, "open a", "s1#1 acquire x", "s1#2 acquire y by=a/1 note=a life="+life)
		if got := s.View().Stores(); got != want {
			t.Errorf("a hold for %s: got %v; want %v", life, got, want)
		}
	}
}

// A carried hold counts against its identity's quota, but a full quota does not reject it.
func TestCarriedHoldsAndQuotas(t *testing.T) {
	old, s := New(), New()
	play(t, old, "open a", "s1#1 acquire x by=a/1 note=12345 identity=anna")
	s.quotas.Add(nil, quota.KeyBytes, quota.KeyBytesMax)
	apply(s, api.Command{
		Op: api.OpRecover, Nonce: api.Nonce{Hi: 1}, Floor: old.FloorAfter(0), Body: old.Inheritance()[0],
	})
	s.quotas.Add(nil, quota.KeyBytes, -quota.KeyBytesMax)
	wantPrinted(t, "anna 5 <nil>", s.View().Lock("x").Holders[0].Identity, s.quotas.Total(quota.KeyBytes), s.Check())
}

// The verdict is in snapshots and in backups, and no earlier View sees it.
//
//fault:verdict-not-recorded
func TestVerdictIsKept(t *testing.T) {
	s := New()
	play(t, s, "supersede first")
	earlier := s.View()
	play(t, s, "supersede second")
	wantPrinted(t, "[second first] [own second first] [first]",
		restored(t, s).Predecessors(), s.Past("own").Clusters, earlier.recovery.clusters)
}
