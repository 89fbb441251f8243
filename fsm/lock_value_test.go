package fsm

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// storedIn returns a state in which each of n locks has a value, and is held.
func storedIn(n int, value string) *State {
	s := New()
	e := Entry{
		Term: 1, Now: api.Instant(api.Hour),
		Commands: []api.Command{{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, Secret: api.Secret{1}, TTL: api.Second}},
	}
	for i := range n {
		name := "job/" + strconv.Itoa(i)
		command := func(op api.Op) api.Command {
			return api.Command{
				Op: op, Session: 1, Seq: api.Seq(len(e.Commands)), Mark: api.Seq(len(e.Commands)),
				Specs: []api.LockSpec{{Name: name}},
			}
		}
		acquire := command(api.OpAcquire)
		acquire.Specs = []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}}
		e.Commands = append(e.Commands, acquire)
		store := command(api.OpStore)
		store.Body, store.Within = value, []api.GrantRef{
			{Session: 1, Grant: api.GrantID(i + 1), Proof: api.Secret{1}.Proof()},
		}
		e.Commands = append(e.Commands, store)
	}
	s.Apply(1, 1, &e)
	return s
}

// TestValuesAreRecovered: a new cluster takes over all values from a backup of the lost one, in
// several commands, whose repeats do nothing. What its own holders store then replaces them.
func TestValuesAreRecovered(t *testing.T) {
	const locks = 100 // with more than one command can have
	old, s := storedIn(locks, strings.Repeat("v", api.StoredSizeMax)), New()
	bodies, floor := old.Inheritance(), old.FloorAfter(0)
	if len(bodies) < 2 {
		t.Fatalf("%d commands", len(bodies))
	}
	var e Entry
	for i, body := range append(bodies, "") {
		c := api.Command{
			Op: api.OpRecover, Nonce: api.Nonce{Hi: 1, Lo: uint64(i)}, Floor: floor, Body: body, MaxHold: api.Forever,
		}
		if r := c.Validate(api.LevelLatest); r.Status != 0 {
			t.Fatalf("part %d: %+v", i, r)
		}
		e.Commands = append(e.Commands, c)
	}
	e.Commands[len(bodies)].MaxHold = 0
	e.Commands = append(e.Commands, e.Commands[0])
	s.Apply(1, 1, &e)
	for i := range locks {
		name := "job/" + strconv.Itoa(i)
		if was, is := old.View().Lock(name).Stored, s.View().Lock(name).Stored; was.Value == "" || is != was {
			t.Fatalf("%q had %.20q of %d, %d old, and has %.20q of %d, %d old",
				name, was.Value, was.Token, was.Age, is.Value, is.Token, is.Age)
		}
	}
	assert.NoError(t, s.Check())
	half := api.Command{
		Op: api.OpRecover, Nonce: api.Nonce{Hi: 1}, Floor: floor, Body: bodies[0][:50], MaxHold: api.Forever,
	}
	if r := apply(New(), half); r.Status != api.StatusInvalid || r.Limit != api.LimitKeyspace {
		t.Errorf("half of a value: %+v", r)
	}
}

// TestStoredLimit: when the values of all locks have reached their limit, they can be replaced by
// shorter ones, and removed, but not grow.
func TestStoredLimit(t *testing.T) {
	s := storedIn(2, "value")
	s.quotas.Add(nil, quota.StoredBytes, quota.StoredBytesMax) // as if others had them
	seq := api.Seq(10)
	store := func(value string) api.Status {
		seq++
		c := api.Command{
			Op: api.OpStore, Session: 1, Seq: seq, Specs: []api.LockSpec{{Name: "job/0"}}, Body: value,
			Within: []api.GrantRef{{Session: 1, Grant: 1, Proof: api.Secret{1}.Proof()}},
		}
		return s.Apply(api.Index(seq), 1, &Entry{Term: 1, Commands: []api.Command{c}})[0].Result.Status
	}
	for _, step := range []struct {
		value string
		want  api.Status
	}{{"longer", api.StatusLimit}, {"other", api.StatusOK}, {"less", api.StatusOK}, {"other", api.StatusLimit}, {
		"", api.StatusOK,
	},
		{"", api.StatusOK}, {"x", api.StatusLimit}} {
		if got := store(step.value); got != step.want {
			t.Errorf("%q: %v, not %v", step.value, got, step.want)
		}
	}
	if percent, limit := s.Fullest(); percent != 100 || limit != "bytes of the values of locks: 67108864" {
		t.Errorf("got %d %% of %q; want the limit of values, at 100 percent", percent, limit)
	}
	s.quotas.Add(nil, quota.StoredBytes, -quota.StoredBytesMax)
	if s.Check() != nil {
		t.Errorf("got %v; want nil", s.Check())
	}
}
