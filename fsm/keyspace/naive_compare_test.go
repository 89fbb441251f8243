package keyspace

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// counter numbers revisions. No key is a lock.
type counter Revision

func (c *counter) Next() Revision                       { *c++; return Revision(*c) }
func (c *counter) Latest() Revision                     { return Revision(*c) }
func (c *counter) Check(string) (bool, Code)            { return false, OK }
func (c *counter) Enter(string, string, Revision, bool) {}
func (c *counter) Leave(string, string)                 {}
func (c *counter) ShowQueue(string, int) int            { return 0 }
func (c *counter) ShowHeld(string)                      {}

// TestAgainstNaive runs random requests, and compares every response with a naive implementation's.
// The events must lead to the same keys.
func TestAgainstNaive(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := New()
		n := newNaive()
		c := new(counter)
		for range rapid.IntRange(1, 60).Draw(t, "requests") {
			n.now += rapid.SampledFrom([]int64{0, 0, 1, 500_000_000, 2_000_000_000}).Draw(t, "time")
			if rapid.IntRange(0, 20).Draw(t, "election") == 20 && len(n.leases) > 0 {
				s.Resume(n.now)
				n.resumed = n.now
			}
			for s.Expire(n.now, c) {
			}
			n.expire()
			r := randomRequest(t, n)
			if r.Reads() { // a View gives the same response as the log
				read, err := s.View(c.Latest(), n.now).Read(&r.Txn, nil)
				if logged := s.Do(r, n.now, c); err != nil || fmt.Sprintf("%+v", read) != fmt.Sprintf("%+v", logged) {
					t.Fatalf("%+v is answered %v\n%+v by a view, and\n%+v in the log", r, err, read, logged)
				}
			}
			got, want := s.Do(r, n.now, c), n.do(r)
			got.Name = "" // only a human-readable message
			if fmt.Sprintf("%+v", got) != fmt.Sprintf("%+v", want) {
				t.Fatalf("%+v is answered\n%+v, not\n%+v", r, got, want)
			}
			if v := s.View(c.Latest(), n.now); fmt.Sprint(pairsOf(v)) != fmt.Sprint(n.in(Interval{"\x00", "\x00"}, n.latest)) {
				t.Fatalf("after %+v there are %v", r, pairsOf(v))
			}
		}
		keys := map[string]Pair{}
		s.Events(0, func(e *Event) bool {
			if e.Pair != nil {
				keys[e.Key()] = *e.Pair
			} else {
				delete(keys, e.Key())
			}
			return true
		})
		if fmt.Sprint(keys) != fmt.Sprint(n.as(n.latest)) {
			t.Fatalf("the events lead to %v, not %v", keys, n.as(n.latest))
		}
	})
}

func pairsOf(v *View) (all []Pair) {
	v.Pairs(func(p *Pair) bool {
		all = append(all, *p)
		return true
	})
	return all
}

func randomRequest(t *rapid.T, n *naive) *Request {
	r := &Request{Kind: rapid.SampledFrom([]Kind{Transact, Transact, Transact, Transact, Grant, Revoke, Renew,
		TimeToLive}).Draw(t, "kind")}
	r.By = randomIdentity(t)
	switch r.Kind {
	case Transact:
		for range rapid.IntRange(0, 2).Draw(t, "compares") {
			r.Txn.If = append(r.Txn.If, randomCompare(t, n))
		}
		r.Txn.Then, r.Txn.Else = randomOps(t, n), randomOps(t, n)
	case Renew:
		r.Renewals = []Renewal{{randomLease(t), randomIdentity(t)}, {randomLease(t), randomIdentity(t)}}
	default:
		r.Lease, r.TTL = randomLease(t), rapid.Int64Range(-1, 5).Draw(t, "ttl")
	}
	return r
}

func randomLease(t *rapid.T) LeaseID {
	return rapid.SampledFrom([]LeaseID{1, 2, 0, -3}).Draw(t, "lease")
}

func randomIdentity(t *rapid.T) Identity {
	return rapid.SampledFrom([]Identity{0, 0, 5, 6}).Draw(t, "identity")
}

func randomInterval(t *rapid.T) Interval {
	return Interval{
		rapid.SampledFrom([]string{"a", "b", "a/1", "a/", "\x00"}).Draw(t, "key"),
		rapid.SampledFrom([]string{"", "", "b", "a0", "\x00"}).Draw(t, "end"),
	}
}

func randomCompare(t *rapid.T, n *naive) Compare {
	c := Compare{Interval: randomInterval(t), Field: rapid.SampledFrom([]Field{
		FieldCreated, FieldVersion, FieldModified, FieldValue, FieldLease,
	}).Draw(t, "field"), Relation: Relation(rapid.IntRange(0, 3).Draw(t, "relation"))}
	if c.Field == FieldValue {
		c.Value = rapid.SampledFrom([]string{"", "x"}).Draw(t, "value")
	} else {
		c.Number = rapid.Int64Range(0, min(3, int64(n.latest))).Draw(t, "number")
	}
	return c
}

func randomOps(t *rapid.T, n *naive) (all []Op) {
	for range rapid.IntRange(0, 3).Draw(t, "ops") {
		o := Op{Interval: randomInterval(t), Kind: rapid.SampledFrom([]OpKind{Put, Get, Delete}).Draw(t, "op")}
		yes := func(label string) bool { return rapid.IntRange(0, 3).Draw(t, label) == 3 }
		switch o.Kind {
		case Put:
			o.End = ""
			o.KeepValue = yes("keep value")
			if !o.KeepValue {
				o.Value = rapid.SampledFrom([]string{"", "x", "y"}).Draw(t, "value")
			}
			o.KeepLease = yes("keep lease")
			if !o.KeepLease && yes("lease") {
				o.Lease = randomLease(t)
			}
			o.WithPrevious = yes("previous")
		case Delete:
			o.WithPrevious = yes("previous")
		default:
			revision := func(label string) Revision {
				if !yes(label) {
					return 0
				}
				return Revision(rapid.IntRange(0, int(n.latest)+1).Draw(t, label))
			}
			o.Range = Range{
				Limit: rapid.Int64Range(-1, 2).Draw(t, "limit"), Revision: revision("revision"),
				Sort: Field(rapid.IntRange(0, 4).Draw(t, "sort")), Order: Order(rapid.IntRange(0, 2).Draw(t, "order")),
				KeysOnly: yes("keys only"), CountOnly: yes("count only"),
				ModifiedMin: revision("modified min"), ModifiedMax: revision("modified max"),
				CreatedMin: revision("created min"), CreatedMax: revision("created max"),
			}
		}
		all = append(all, o)
	}
	return slices.Clip(all)
}

// TestMain lets rapid run more, and write no file into the source tree.
func TestMain(m *testing.M) {
	for name, value := range map[string]string{"rapid.checks": "2000", "rapid.nofailfile": "true"} {
		if err := flag.Set(name, value); err != nil {
			panic(err)
		}
	}
	flag.Parse()
	os.Exit(m.Run())
}
