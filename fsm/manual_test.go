package fsm

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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

// Earlier formats wrote manual holds and Terraform locks like Redis keys, so a backup's values are
// the only ones whose text counts.
func TestManualHoldsAreToldFromRedisKeys(t *testing.T) {
	for value, isEarlier := range map[string]bool{
		`{"KeyHash":"de4642155bfa5f858b50997f133d7dbc","ID":"","Operation":"hold","Info":"","Who":"anna"}`: true,

		`{"ID":"","Operation":"hold","Info":"freeze","Who":"anna"}`:       true,
		`{"ID":"6f1c","Operation":"OperationTypeApply","Who":"ci@build"}`: true,
		`{"ID":"6f1c","Operation":"import","Who":"worker"}`:               false,
		`{"ID":"6f1c","Who":"worker"}`:                                    false,
		"6f1c":                                                            false,
	} {
		old, s := New(), New()
		play(t, old, "open a", "s1#1 acquire held by=a/1 note=a")
		apply(old, api.Command{
			Op: api.OpWrite, Session: 1, Seq: 2, Writes: []api.Write{{Name: "written", Kind: api.WritePut, Value: value}},
		})
		apply(s, api.Command{
			Op: api.OpRecover, Nonce: api.Nonce{Hi: 1}, Floor: old.FloorAfter(0), Body: old.Inheritance()[0],
		})
		isManual := func(in *State, name string) bool {
			holders := in.View().Lock(name).Holders
			require.Len(t, holders, 1)
			return holders[0].Manual
		}
		assert.True(t, isManual(old, "held"))
		assert.True(t, isManual(s, "held"))
		assert.False(t, isManual(old, "written"), value)
		assert.Equal(t, isEarlier, isManual(s, "written"), value)
	}
}
