package keyspace

import (
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/internal/quota"
	"github.com/lockd-io/lockd/test/kit"
)

func put(key, value string, lease LeaseID) Op {
	return Op{Interval: Interval{Key: key}, Kind: Put, Value: value, Lease: lease}
}

func then(ops ...Op) *Request { return &Request{Kind: Transact, Txn: Txn{Then: ops}} }

var all = Op{Interval: Interval{"\x00", "\x00"}, Kind: Get}

// want runs a request, and fails if the response has a different code or name.
func want(t *testing.T, s *State, c *counter, r *Request, code Code, name string) Response {
	t.Helper()
	before, pairs := *c, s.pairs.Len()
	a := s.Do(r, 0, c)
	if a.Code != code || a.Name != name || code != OK && (*c != before || s.pairs.Len() != pairs) {
		t.Fatalf("code %d %q; %d keys were %d", a.Code, a.Name, s.pairs.Len(), pairs)
	}
	require.NoError(t, s.Check(c.Latest()))
	return a
}

// TestBytes fills the keyspace with large values. The history only has the last of them.
func TestBytes(t *testing.T) {
	s := New()
	c := new(counter)
	value := strings.Repeat("v", ValueSizeMax)
	key := func(i int) string { return strconv.Itoa(100_000 + i) }
	n := quota.PairBytesMax / (ValueSizeMax + 6)
	for i := range n {
		if a := s.Do(then(put(key(i), value, 0)), 0, c); a.Code != OK {
			t.Fatalf("key %d: code %d %q", i, a.Code, a.Name)
		}
	}
	const full = "bytes of etcd clients' keys and values: 67108864"
	want(t, s, c, then(put(key(n), value, 0)), Full, full)
	want(t, s, c, then(put(key(0), value, 0)), OK, "") // as large as before
	kept := put(key(0), "", 0)
	kept.KeepValue = true
	want(t, s, c, then(kept, put(key(n), value[1:], 0)), Full, full)
	want(t, s, c, then(Op{Interval: Interval{Key: key(0)}, Kind: Delete}), OK, "")
	want(t, s, c, then(put(key(n), value, 0)), OK, "")

	if s.eventBytes > EventBytesMax || s.eventBytes < EventBytesMax-2*ValueSizeMax || s.First() <= 1 {
		t.Fatalf("the history has %d bytes, and begins at %d", s.eventBytes, s.First())
	}
	old, now := all, s.View(c.Latest(), 0)
	old.Range = Range{Revision: s.First() - 1, CountOnly: true}
	if r, code := now.Get(old.Interval, &old.Range); code != OK || r.Count != int64(s.First()-1) {
		t.Fatalf("%d keys, code %d", r.Count, code)
	}
	old.Range.Revision--
	want(t, s, c, then(old), Compacted, "")
	old.Range.Revision = c.Latest() + 1
	want(t, s, c, then(old), FutureRevision, "")

	// A transaction whose response would be too large writes nothing.
	want(t, s, c, then(all), TooLarge, "")
	want(t, s, c, then(put("x", "", 0), all), TooLarge, "")
	remove := Op{Interval: all.Interval, Kind: Delete, WithPrevious: true}
	want(t, s, c, then(remove), TooLarge, "")
	one := all
	one.Range.Limit = 1
	want(t, s, c, then(put("x", "", 0), one, one, one), OK, "")
	want(t, s, c, then(put("x", "", 0), one, one, one, one), TooLarge, "")
	remove.WithPrevious = false
	want(t, s, c, then(remove), OK, "")
}

func TestHistoryLength(t *testing.T) {
	s, c := New(), new(counter)
	for range EventsMax + 3 {
		s.Do(then(put("a", "", 0), put("b", "", 0)), 0, c)
	}
	if n := s.events.Len(); n > EventsMax || s.First() != c.Latest()-EventsMax/2+1 {
		t.Fatalf("%d events from %d to %d", n, s.First(), c.Latest())
	}
}

func TestKeysOfOneLease(t *testing.T) {
	s, c := New(), new(counter)
	want(t, s, c, &Request{Kind: Grant, Lease: 7, TTL: 60}, OK, "")
	for i := range LeasePairsMax {
		s.Do(then(put(strconv.Itoa(i), "", 7)), 0, c)
	}
	want(t, s, c, then(put("x", "", 7)), Full, "keys of one lease: 4096")
	want(t, s, c, then(put("1", "again", 7)), OK, "")
	if a := want(t, s, c, &Request{Kind: Revoke, Lease: 7}, OK, ""); a.Revision != c.Latest() || s.pairs.Len() > 0 {
		t.Fatalf("%+v, %d keys", a, s.pairs.Len())
	}
}

// A cluster that replaces a lost one waits for the longest lease, which is neither the first nor
// the last, unless that exceeds a limit.
func TestLongestLease(t *testing.T) {
	s, c := New(), new(counter)
	for i, ttl := range []int64{20, 60, 30, 100} {
		want(t, s, c, &Request{Kind: Grant, Lease: LeaseID(i + 1), TTL: ttl}, OK, "")
	}
	if longest := s.LongestLease(60e9); longest != 60e9+LeaseGrace {
		t.Errorf("the longest is %d", longest)
	}
}

// TestNumbers fills the keyspace with the highest number of keys and leases.
func TestNumbers(t *testing.T) {
	kit.Large(t)
	s, c := New(), new(counter)
	*c = 1
	key := func(i int) string { return strconv.Itoa(10_000_000 + i) } // in order, which loads fastest
	for i := range quota.PairsMax {
		s.LoadPair(&Pair{Key: key(i), Created: 1, Modified: 1, Version: 1})
	}
	for i := range quota.LeasesMax {
		s.LoadLease(&Lease{ID: LeaseID(i + 1), TTL: 60})
	}
	want(t, s, c, then(put("x", "", 0)), Full, "etcd clients' keys: 1048576")
	want(t, s, c, then(put(key(1), "again", 0)), OK, "")
	everything := Op{Kind: Delete, Interval: Interval{Key: "0", End: "\x00"}}
	want(t, s, c, then(everything), TooLarge, "")
	want(t, s, c, &Request{Kind: Grant, TTL: 60}, Full, "etcd clients' leases: 1048576")
	count := all
	count.Range.CountOnly = true
	want(t, s, c, then(count), TooLarge, "")
	pauses := 0
	pause := func() error { pauses++; return nil }
	if a, err := s.View(c.Latest(), 0).Read(&then(count, count).Txn, pause); err != nil ||
		a.Results[1].Count != quota.PairsMax || pauses != 2*quota.PairsMax/pauseSteps {
		t.Errorf("a view counts %+v with %d pauses: %v", a.Results, pauses, err)
	}
	if _, err := s.View(c.Latest(), 0).Read(&then(count).Txn, func() error { return io.EOF }); err != io.EOF {
		t.Errorf("a read that shall end ends with %v", err)
	}
}

// TestPastInTransaction reads a past revision after puts that drop it from the history.
func TestPastInTransaction(t *testing.T) {
	s, c := New(), new(counter)
	want(t, s, c, then(put("old", "v", 0)), OK, "")
	at := c.Latest()
	want(t, s, c, then(put("old", "w", 0)), OK, "")
	for s.events.Len() < EventsMax {
		s.Do(then(put("a", "", 0)), 0, c)
	}
	read := Op{Kind: Get, Interval: Interval{Key: "old"}, Range: Range{Revision: at}}
	if a := s.Do(then(read), 0, c); a.Code != OK || len(a.Results[0].Pairs) != 1 {
		t.Fatalf("before: %+v", a)
	}
	a := s.Do(then(put("x", "", 0), put("y", "", 0), put("z", "", 0), read), 0, c)
	if a.Code == OK && len(a.Results[3].Pairs) != 1 {
		t.Fatalf("the answer is that there was no such key: %+v", a.Results[3])
	}
}
