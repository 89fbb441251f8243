package fsm

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// A follower knows the holders and waiters from the changes alone.
type follower struct {
	held    map[string]api.Change // key: grant and name
	waiting map[string]api.Change // key: turn and name
}

func newFollower() *follower {
	return &follower{held: map[string]api.Change{}, waiting: map[string]api.Change{}}
}

// apply applies changes. It fails if one contradicts those before.
func (f *follower) apply(changes []api.Change) error {
	for _, c := range changes {
		c.Label = ""
		c.Identity, c.Alias = "", "" // for display only, like the label
		c.Unheld, c.Rewritten = false, false
		grant, wait := fmt.Sprintf("%d %q", c.Grant, c.Name), fmt.Sprintf("%d %q", c.Turn, c.Name)
		_, held := f.held[grant]
		_, waits := f.waiting[wait]
		switch {
		case !c.Kind.HasParty():
		case c.Kind == api.ChangeGranted && !held, c.Kind == api.ChangeExtended && held:
			c.Kind = api.ChangeGranted
			c.Index = 0
			c.At = 0
			f.held[grant] = c
		case c.Kind == api.ChangeEnded && held && c.Reason != 0:
			delete(f.held, grant)
		case c.Kind == api.ChangeQueued && !waits:
			c.Index, c.At = 0, 0
			f.waiting[wait] = c
		case c.Kind == api.ChangeLeft && waits && c.Reason != 0:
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
		want.held[fmt.Sprintf("%d %q", g.id, g.name)] = api.Change{
			Kind: api.ChangeGranted, Reason: api.StatusOK, Name: g.name, Session: g.session, Owner: owner,
			ByValue: g.kind == holderValue,
			Mode:    g.mode, Permits: g.permits, Grant: g.id, Token: g.token, Until: g.until,
		}
		return true
	})
	s.queues.Ascend(func(e *queueEntry) bool {
		w := e.waiter
		want.waiting[fmt.Sprintf("%d %q", w.turn, e.spec.Name)] = api.Change{
			Kind: api.ChangeQueued, Reason: api.StatusOK, Name: e.spec.Name, Session: w.session, Owner: w.owner,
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
	e := Entry{Commands: []api.Command{
		{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, TTL: api.Hour},
		{
			Op: api.OpAcquire, Session: 1, Seq: 1, Mark: 1,
			Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}},
		},
	}}
	s.Apply(1, 1, &e)
	if len(s.Changes()) != 0 {
		t.Errorf("got %v; want no changes", s.Changes())
	}
	s.Watch(true)
	e.Commands = []api.Command{{Op: api.OpRelease, Session: 1, Seq: 2, Mark: 1, Grant: 1}}
	s.Apply(2, 1, &e)
	if all := s.Changes(); len(all) != 1 || all[0].Kind != api.ChangeEnded || all[0].Reason != api.StatusOK ||
		all[0].Index != 2 ||
		all[0].Name != "x" {
		t.Errorf("got %v; want only the release of x, in entry 2", all)
	}
}

// Changes carry their session's label, even those that end the session.
func TestChangesHaveLabels(t *testing.T) {
	s := New()
	s.Watch(true)
	acquire := func(session api.SessionID) api.Command {
		return api.Command{
			Op: api.OpAcquire, Session: session, Seq: 1, Mark: 1, Wait: api.Forever,
			Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}},
		}
	}
	var got []string
	for i, commands := range [][]api.Command{
		{{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, TTL: api.Hour, Label: "one"},
			{Op: api.OpOpen, Nonce: api.Nonce{Lo: 2}, TTL: api.Hour, Label: "two"}},
		{acquire(1), acquire(2)},
		{{Op: api.OpClose, Session: 1, Seq: 2, Mark: 2}},
		{{Op: api.OpClose, Session: 2, Seq: 2, Mark: 2}},
	} {
		s.Apply(api.Index(i+1), 1, &Entry{Commands: commands})
		for _, c := range s.Changes() {
			got = append(got, c.Label+" "+c.Kind.String())
		}
	}
	if want := []string{"one granted", "two queued", "one ended", "two left", "two granted",
		"two ended"}; !slices.Equal(got, want) {
		t.Errorf("%q, not %q", got, want)
	}
}
