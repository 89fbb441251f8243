package overview

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/feed"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/test/kit/leaktest"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/contain"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
	"github.com/lockd-io/lockd/transport/serving/history"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// A machine is a node with a real state machine, to which the test applies entries.
type machine struct {
	t       testing.TB
	changes feed.Feed
	history history.Recorder

	mu        sync.Mutex // guards the fields below
	state     *fsm.State
	seqs      map[api.SessionID]api.Seq
	followers map[*follower]struct{}
	looks     int // calls of Look
}

func newMachine(t testing.TB) *machine {
	return &machine{t: t, state: fsm.New(), seqs: make(map[api.SessionID]api.Seq), followers: make(map[*follower]struct{})}
}

func (m *machine) node() Node {
	polled := diagnose.Node{
		Status: func(context.Context) (admin.Status, error) {
			return admin.Status{
				Node: "a", Leader: "b", Term: 7, Nodes: []admin.NodeStatus{{ID: "a", Alive: true}, {ID: "b", Alive: true},
					{ID: "c"}},
			}, nil
		},
		Health: func(context.Context) []admin.NodeHealth {
			return []admin.NodeHealth{{
				ID: "a", Responded: true, Term: 7, DiskFree: 3 << 30, DiskSize: 9 << 30,
			}, {ID: "b", Responded: true, Term: 7, Behind: 4, Commits: m.history.Commits()}, {ID: "c"}}
		},
	}
	monitor := diagnose.NewMonitor(polled, contain.New(nil))
	return Node{
		Follow: m.follow, Look: m.look, Status: polled.Status, Survey: monitor.Survey,
		Past: m.changes.Past, History: &m.history,
		Confirmation: func(context.Context) admin.Confirmation { return admin.Confirmation{Current: true, At: time.Now()} },
	}
}

func (m *machine) look(f func(fsm.BriefView)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.looks++
	f(m.state.PeekAt(machineTime()))
	return nil
}

func (m *machine) looked() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.looks
}

// machineTime counts from the start of the bubble.
func machineTime() api.Instant {
	return api.Instant(time.Since(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)))
}

// apply applies commands as one entry, and returns the last one's result.
func (m *machine) apply(commands ...api.Command) api.Result {
	m.t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state.Watch(true)
	outcomes := m.state.Apply(m.state.Applied()+1, 1, &fsm.Entry{Term: 1, Now: machineTime(), Commands: commands})
	m.changes.Add(m.state.Applied(), m.state.Changes())
	m.history.Add(m.state, machineTime(), outcomes)
	for f := range m.followers {
		f.changes = append(f.changes, m.state.Changes()...)
	}
	for _, o := range slices.Backward(outcomes) {
		if o.Kind == api.OutcomeResponse {
			return o.Result
		}
	}
	m.t.Fatalf("no answer to %+v", commands)
	return api.Result{}
}

// open opens a session.
func (m *machine) open(label string) api.SessionID {
	m.t.Helper()
	return m.apply(api.Command{Op: api.OpOpen, Nonce: backend.NewNonce(), TTL: api.TTLMax, Label: label}).Session
}

func (m *machine) numbered(id api.SessionID, c api.Command) api.Command {
	m.seqs[id]++
	c.Session, c.Seq, c.Mark = id, m.seqs[id], m.seqs[id]
	return c
}

// acquire requests a lock, and queues if necessary.
func (m *machine) acquire(id api.SessionID, name string) api.Result {
	m.t.Helper()
	return m.apply(m.numbered(id, api.Command{
		Op: api.OpAcquire, Wait: api.Forever, Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
	}))
}

func (m *machine) release(id api.SessionID, grant api.GrantID) {
	m.t.Helper()
	if r := m.apply(m.numbered(id, api.Command{Op: api.OpRelease, Grant: grant})); r.Status != api.StatusOK {
		m.t.Fatalf("release: %v", r.Status)
	}
}

// A follower buffers unread changes.
type follower struct {
	machine *machine
	changes []api.Change
	lost    bool
}

func (m *machine) follow(api.Index) (Changes, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := &follower{machine: m}
	m.followers[f] = struct{}{}
	return f, nil
}

// lose makes all followers miss changes.
func (m *machine) lose() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for f := range m.followers {
		f.lost = true
	}
}

func (m *machine) following() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.followers)
}

func (f *follower) Next(ctx context.Context, dst []api.Change) ([]api.Change, error) {
	f.machine.mu.Lock()
	defer f.machine.mu.Unlock()
	if f.lost {
		return dst, errors.New("too late")
	}
	n := min(len(f.changes), cap(dst)-len(dst))
	if n == 0 {
		return dst, context.Cause(ctx) // a board never waits
	}
	dst = append(dst, f.changes[:n]...)
	f.changes = f.changes[n:]
	return dst, nil
}

func (f *follower) Close() {
	f.machine.mu.Lock()
	defer f.machine.mu.Unlock()
	delete(f.machine.followers, f)
}

// unrestricted returns an unrestricted caller.
func unrestricted(t testing.TB) *access.Caller {
	t.Helper()
	authorizer, err := access.Open(access.Options{})
	require.NoError(t, err)
	return authorizer.Caller("HTTP", nil, nil)
}

// only returns a caller that can read only the names under a prefix.
func only(t *testing.T, prefix string) *access.Caller {
	t.Helper()
	return accesstest.Open(t, "identities: []\nanyone: [{prefix: "+prefix+", rights: [read]}]\n").Caller("HTTP", nil, nil)
}
