package fsm

import (
	"bytes"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// A backend that failed to hash a hold key must not make the state's snapshots unreadable.
func TestWaiterWithUnhashedKeyRestores(t *testing.T) {
	s, x := New(), []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}}
	apply(s, api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, TTL: api.Hour})
	c := api.Command{Op: api.OpAcquire, Session: 1, Seq: 1, Specs: x}
	apply(s, c)
	c.Seq = 2
	c.Owner = "another"
	c.Wait = api.Forever
	c.HoldKey = "k"
	if r := apply(s, c); r.Status != api.StatusQueued {
		t.Fatalf("got %v; want %v", r.Status, api.StatusQueued)
	}
	if _, err := Restore(bytes.NewReader(snapshot(t, s))); err != nil {
		t.Error(err)
	}
}
