package forward

import (
	"slices"
	"testing"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// history applies commands, one per entry, and returns the state and the results.
func history(t *testing.T, commands ...*api.Command) (*fsm.State, []api.Result) {
	t.Helper()
	s := fsm.New()
	var said []api.Result
	for i, c := range commands {
		for _, o := range s.Apply(api.Index(i+1), 1, &fsm.Entry{Term: 1, Commands: []api.Command{*c}}) {
			if o.Kind == api.OutcomeResponse {
				said = append(said, o.Result)
			}
		}
	}
	return s, said
}

// X7: a snapshot replaces the entries for which callers are waiting, while the leader and the
// stream stay the same. There is one pending command of each kind. Those whose response is in the
// state complete; the rest are resent immediately, and only once.
func TestInstalledSnapshotResends(t *testing.T) {
	acquire := func(id api.SessionID, seq api.Seq, name string) *api.Command {
		return &api.Command{Op: api.OpAcquire, Session: id, Seq: seq, Mark: 1, Wait: api.Forever,
			Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}}}
	}
	open := func(lo uint64) *api.Command {
		return &api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1, Lo: lo}, TTL: 10 * api.Second}
	}
	opened, granted, parked, released := open(2), acquire(1, 1, "a"), acquire(2, 1, "a"), clustertest.Release(1, 2)
	renewed := clustertest.Renewal(1, 1)
	state, said := history(t, open(1), opened, granted, parked, released, renewed)
	b, s := newTestPending(t), &recordingSender{}
	b.SetRoute(s)
	heard := make(map[*api.Command]*listener)
	ask := func(c *api.Command, into **fsm.View) *api.Command {
		heard[c] = &listener{}
		if _, err := b.Submit(nil, c, into, heard[c].respond); err != nil {
			t.Fatal(err)
		}
		return c
	}
	for _, c := range []*api.Command{opened, granted, parked, released, renewed} {
		ask(c, nil)
	}
	var view *fsm.View
	unseen := []*api.Command{
		ask(acquire(1, 3, "b"), nil), ask(clustertest.Release(1, 4), nil), ask(open(9), nil),
		ask(&api.Command{Op: api.OpAttach, Session: 1, Seq: 2, Nonce: api.Nonce{Hi: 2}}, nil),
		ask(&api.Command{Op: api.OpRead, Nonce: api.Nonce{Hi: 3}}, &view),
	}
	logged := ask(&api.Command{Op: api.OpRead, Nonce: api.Nonce{Hi: 4}}, &view)
	told := ask(clustertest.Release(2, 9), nil)
	b.leader(logged, api.Result{Status: api.StatusOK, Index: 5}) // its entry will not be applied here
	b.leader(told, api.Result{Status: api.StatusNotHeld, Index: 5})
	s.sent = nil

	b.Restored(state.Applied(), state.Lookup)
	b.Respond(nil)
	b.want(heard[released], said[4])
	again := append([]*api.Command{opened, granted, parked, renewed, logged}, unseen...)
	for _, c := range again {
		b.want(heard[c])
		if i := slices.Index(s.sent, c.Key()); i < 0 {
			t.Errorf("not sent again: %+v", c)
		}
	}
	if len(s.sent) != len(again) {
		t.Errorf("%d commands sent again, want %d: %v", len(s.sent), len(again), s.sent)
	}
	if c := b.Counts(); c.ResentSnapshot != uint64(len(again)) || c.Waiting != len(again) {
		t.Errorf("counted %+v", c)
	}
}
