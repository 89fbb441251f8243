package machine

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// acquireAndRelease acquires and releases one name in each of n entries.
func (m *testMachine) acquireAndRelease(n int) {
	for range n {
		c := api.Command{Session: 1, Seq: api.Seq(2 * m.index), Mark: api.Seq(2 * m.index)}
		take, leave := c, c
		take.Op, take.Specs = api.OpAcquire, []api.LockSpec{backend.Exclusive(fmt.Sprint("n", m.index+1))}
		leave.Op, leave.Seq, leave.Target = api.OpAbandon, c.Seq+1, c.Seq
		m.run(fsm.Check{}, take, leave)
	}
}

// Changes are retained from the first entry on. An installed snapshot has none, even for a reader
// that is already waiting.
func TestChangesOfAnInstalledState(t *testing.T) {
	now, cancel := context.WithCancel(t.Context())
	cancel() // so that no read blocks
	m, other := newTestMachine(t), newTestMachine(t)
	m.run(fsm.Check{}, openCommand(1))
	m.acquireAndRelease(3)
	early, err := m.Changes.Follow(1)
	require.NoError(t, err)
	if all, err := early.Next(now, make([]api.Change, 0, 10)); err != nil || len(all) != 6 ||
		all[0].Name != "n2" || all[5].Index != 4 {
		t.Errorf("got %+v, %v; want six changes, from n2 to entry 4", all, err)
	}
	late, err := other.Changes.Follow(0)
	require.NoError(t, err)
	other.installSnapshotOf(m)
	_, err = late.Next(now, nil)
	assert.ErrorIs(t, err, lockapi.ErrCompacted)
	_, err = other.Changes.Follow(3)
	assert.ErrorIs(t, err, lockapi.ErrCompacted)
	next, err := other.Changes.Follow(4)
	require.NoError(t, err)
	other.acquireAndRelease(2)
	if all, err := next.Next(now, nil); err != nil || len(all) != 2 || all[0].Index != 5 {
		t.Errorf("the changes after the snapshot: %+v, %v", all, err)
	}
}

// BenchmarkChanges applies entries that acquire 256 names and entries that release them, with and
// without recording changes. The time is per acquire and release.
func BenchmarkChanges(b *testing.B) {
	const batch = 256
	for _, keeps := range []bool{false, true} {
		b.Run(fmt.Sprintf("keeps=%v", keeps), func(b *testing.B) {
			m := newTestMachine(nil)
			m.run(fsm.Check{}, openCommand(1))
			var names [batch]string
			for i := range names {
				names[i] = fmt.Sprintf("lock/%04d", i)
			}
			m.state.Watch(keeps)
			seq, commands := api.Seq(0), make([]api.Command, batch)
			next := func() api.Command {
				seq++
				return api.Command{Session: 1, Seq: seq, Mark: seq}
			}
			b.ReportAllocs()
			for n := 0; n < b.N; n += batch {
				for i := range commands {
					commands[i] = next()
					commands[i].Op, commands[i].Specs = api.OpAcquire, []api.LockSpec{backend.Exclusive(names[i])}
				}
				m.run(fsm.Check{}, commands...)
				for i := range commands {
					commands[i] = next()
					commands[i].Op, commands[i].Grant = api.OpRelease, m.outcomes[i].Result.Grant
				}
				m.run(fsm.Check{}, commands...)
			}
		})
	}
}
