package fsm

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// A result's methods read what the state machine wrote.
func TestResultAccessors(t *testing.T) {
	s := New()
	play(t, s, "open a", "open b", "open c", "s1#1 acquire x", "s2#1 acquire x wait=forever")

	c := parseCommand(t, "s3#1 acquire x wait=forever")
	c.MaxWaiters = 1
	r := apply(s, c)
	wantPrinted(t, "busy 2", r.Status, r.RejectedPosition())

	c = parseCommand(t, "s3#2 acquire x")
	c.Specs = append(c.Specs, api.LockSpec{Name: "z", Kind: api.KindLock, Mode: api.Exclusive})
	c.Need = 1
	r = apply(s, c)
	wantPrinted(t, "ok false true", r.Status, r.Includes(0), r.Includes(1))

	r = play(t, s, "s3#3 force x")
	wantPrinted(t, "ok 1", r.Status, r.Forced())

	r = apply(s, api.Command{Op: api.OpRenew, Session: 2, Seq: 1})
	wantPrinted(t, "ok 1", r.Status, r.LastEvent())
}
