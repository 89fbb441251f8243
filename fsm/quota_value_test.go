package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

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
