package fsm

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

// A follower knows the holders and waiters from the changes alone.
type follower struct {
	held    map[string]Change // key: grant and name
	waiting map[string]Change // key: turn and name
}

func newFollower() *follower {
	return &follower{held: map[string]Change{}, waiting: map[string]Change{}}
}

// apply applies changes. It fails if one contradicts those before.
func (f *follower) apply(changes []Change) error {
	for _, c := range changes {
		c.Label, c.Within, c.Optional = "", GrantRef{}, false // covered by other tests
		c.Prefix, c.Unheld = false, false
		grant, wait := fmt.Sprintf("%d %q", c.Grant, c.Name), fmt.Sprintf("%d %q", c.Turn, c.Name)
		_, held := f.held[grant]
		_, waits := f.waiting[wait]
		switch {
		case !c.Kind.HasParty():
		case c.Kind == ChangeGranted && !held, c.Kind == ChangeExtended && held:
			c.Kind, c.Index, c.At = ChangeGranted, 0, 0
			f.held[grant] = c
		case c.Kind == ChangeEnded && held && c.Reason != 0:
			delete(f.held, grant)
		case c.Kind == ChangeQueued && !waits:
			c.Index, c.At = 0, 0
			f.waiting[wait] = c
		case c.Kind == ChangeLeft && waits && c.Reason != 0:
			delete(f.waiting, wait)
		default:
			return fmt.Errorf("%+v contradicts earlier changes", c)
		}
	}
	return nil
}

// compare fails if the state's holders or waiters differ from what the changes say.
func (f *follower) compare(s *State) error {
	want := newFollower()
	s.grants.Ascend(func(g *grant) bool {
		owner := g.holder().shown()
		want.held[fmt.Sprintf("%d %q", g.id, g.name)] = Change{
			Kind: ChangeGranted, Reason: StatusOK, Name: g.name, Session: g.session, Owner: owner,
			ByValue: g.kind == holderValue,
			Mode:    g.mode, Permits: g.permits, Grant: g.id, Token: g.token, Until: g.until, Turn: g.turn(),
		}
		return true
	})
	s.queues.Ascend(func(e *queueEntry) bool {
		w := e.waiter
		want.waiting[fmt.Sprintf("%d %q", w.turn, e.spec.Name)] = Change{
			Kind: ChangeQueued, Reason: StatusOK, Name: e.spec.Name, Session: w.session, Owner: w.owner,
			Mode: e.spec.Mode, Permits: e.spec.Permits, Turn: w.turn,
		}
		return true
	})
	if !maps.Equal(f.held, want.held) || !maps.Equal(f.waiting, want.waiting) {
		return fmt.Errorf("held %v\nwaiting %v\nthe state has %v\n%v", f.held, f.waiting, want.held, want.waiting)
	}
	return nil
}

// TestChangesNeedWatch: changes are only recorded while Watch is on.
func TestChangesNeedWatch(t *testing.T) {
	s := New()
	e := Entry{Commands: []Command{
		{Op: OpOpen, Nonce: Nonce{Lo: 1}, TTL: Hour},
		{
			Op: OpAcquire, Session: 1, Incarnation: 1, Seq: 1, Mark: 1,
			Specs: []LockSpec{{Name: "x", Kind: KindLock, Mode: Exclusive}},
		},
	}}
	s.Apply(1, 1, &e)
	if len(s.Changes()) != 0 {
		t.Error(s.Changes())
	}
	s.Watch(true)
	e.Commands = []Command{{Op: OpRelease, Session: 1, Incarnation: 1, Seq: 2, Mark: 1, Grant: 1}}
	s.Apply(2, 1, &e)
	if all := s.Changes(); len(all) != 1 || all[0].Kind != ChangeEnded || all[0].Reason != StatusOK || all[0].Index != 2 ||
		all[0].Name != "x" {
		t.Error(all)
	}
}

// Changes carry their session's label, even those that end the session.
func TestChangesHaveLabels(t *testing.T) {
	s := New()
	s.Watch(true)
	acquire := func(session SessionID) Command {
		return Command{
			Op: OpAcquire, Session: session, Incarnation: 1, Seq: 1, Mark: 1, Wait: Forever,
			Specs: []LockSpec{{Name: "x", Kind: KindLock, Mode: Exclusive}},
		}
	}
	var got []string
	for i, commands := range [][]Command{
		{{Op: OpOpen, Nonce: Nonce{Lo: 1}, TTL: Hour, Label: "one"},
			{Op: OpOpen, Nonce: Nonce{Lo: 2}, TTL: Hour, Label: "two"}},
		{acquire(1), acquire(2)},
		{{Op: OpClose, Session: 1, Incarnation: 1, Seq: 2, Mark: 2}},
		{{Op: OpClose, Session: 2, Incarnation: 1, Seq: 2, Mark: 2}},
	} {
		s.Apply(Index(i+1), 1, &Entry{Commands: commands})
		for _, c := range s.Changes() {
			got = append(got, c.Label+" "+c.Kind.String())
		}
	}
	if want := []string{"one granted", "two queued", "one ended", "two left", "two granted",
		"two ended"}; !slices.Equal(got, want) {
		t.Errorf("%q, not %q", got, want)
	}
}

// Changes name the enclosing grant, whether or not the request had to wait.
func TestChangesWithinAGrant(t *testing.T) {
	s := New()
	s.Watch(true)
	secret := Secret{1}
	acquire := func(session SessionID, seq Seq, name string, within ...GrantRef) Command {
		return Command{
			Op: OpAcquire, Session: session, Incarnation: 1, Seq: seq, Mark: 1, Wait: Forever, Within: within,
			Specs: []LockSpec{{Name: name, Kind: KindLock, Mode: Exclusive}},
		}
	}
	outer := GrantRef{Session: 1, Grant: 1, Proof: secret.Proof()}
	s.Apply(1, 1, &Entry{Commands: []Command{
		{Op: OpOpen, Nonce: Nonce{Lo: 1}, Secret: secret, TTL: Hour},
		{Op: OpOpen, Nonce: Nonce{Lo: 2}, Secret: Secret{2}, TTL: Hour},
		acquire(1, 1, "a"), acquire(2, 1, "b", outer), acquire(1, 2, "b", outer),
	}})
	want := GrantRef{Session: 1, Grant: 1}
	if all := s.Changes(); len(all) != 3 || all[0].Within != (GrantRef{}) || all[1].Within != want ||
		all[2].Within != want || all[2].Kind != ChangeQueued {
		t.Errorf("%+v", all)
	}
}
