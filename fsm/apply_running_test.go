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
