package fsm

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// After a panic, the state says which command caused it.
func TestRunning(t *testing.T) {
	s := New()
	s.Apply(1, 1, &Entry{Commands: []api.Command{
		{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: 10 * api.Second, Label: "billing"},
	}})
	if _, ok := s.Running(); ok {
		t.Error("a command is running after Apply has returned")
	}
	defer func() {
		panicked := recover() != nil
		if position, ok := s.Running(); !panicked || !ok || position != 1 || s.Label(1) != "billing" {
			t.Errorf("panicked: %t, in command %d (%t); the client is %q", panicked, position, ok, s.Label(1))
		}
	}()
	s.opens = nil
	read := api.Command{Op: api.OpRead, Nonce: api.Nonce{Hi: 2}}
	s.Apply(2, 1, &Entry{Commands: []api.Command{
		read, {Op: api.OpOpen, Nonce: api.Nonce{Hi: 3}, TTL: 10 * api.Second}, read,
	}})
}

func TestExpiring(t *testing.T) {
	s := New()
	hold := func(seq api.Seq, name string, d api.Duration) api.Command {
		spec := api.LockSpec{Name: name, Kind: api.KindLock, Mode: api.Exclusive}
		return api.Command{Op: api.OpAcquire, Session: 1, Seq: seq, Owner: "o", Specs: []api.LockSpec{spec}, MaxHold: d}
	}
	s.Apply(1, 1, &Entry{Commands: []api.Command{
		{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: 10 * api.Second},
		hold(1, "first", api.Second), hold(2, "second", 2*api.Second),
	}})
	s.Apply(2, 1, &Entry{Term: 1, Now: api.Instant(api.Second)})
	if _, ok := s.Expiring(); ok {
		t.Error("something is expiring after Apply has returned")
	}
	defer func() {
		panicked := recover() != nil
		if got, _ := s.Expiring(); !panicked || got != (Expiry{Session: 1, Name: "second"}) {
			t.Errorf("panicked: %t, in the expiry of %+v", panicked, got)
		}
	}()
	s.locks = nil
	s.Apply(3, 1, &Entry{Term: 1, Now: api.Instant(2 * api.Second)})
}
