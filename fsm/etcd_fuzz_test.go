package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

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
