package fsm

import (
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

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
