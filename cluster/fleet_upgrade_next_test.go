//go:build nextlevel

package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A rollout is a fleet of one voter and one standby, whose discovery lists the running replicas.
type rollout struct {
	t            *testing.T
	host         testHost
	autoFinalize bool
	replicas     map[string]*Node

	mu     sync.Mutex // guards listed
	listed map[string]string
}

func newEmptyRollout(t *testing.T) *rollout {
	return &rollout{t: t, host: newTestHost(), replicas: map[string]*Node{}, listed: map[string]string{}}
}

// newRollout returns a fleet at the previous release's level. Its members run this build, and so
// does the spare "new". The spare "old" runs the previous release.
func newRollout(t *testing.T, autoFinalize bool) *rollout {
	r := newEmptyRollout(t)
	r.autoFinalize = autoFinalize
	r.start("founder", api.LevelReleased)
	r.mu.Lock()
	r.listed["old"] = r.host.Address() // until it starts, which must be last, so that it is a spare
	r.mu.Unlock()
	r.start("voter", api.LevelLatest)
	r.stop("founder")
	r.start("standby", api.LevelLatest)
	time.Sleep(time.Minute)
	r.start("new", api.LevelLatest)
	r.start("old", api.LevelReleased)
	time.Sleep(time.Minute)
	require.True(t, r.replicas["new"].spares.selfIsSpare() && r.replicas["old"].spares.selfIsSpare())
	return r
}

func (r *rollout) start(id string, knows api.Level) {
	address := r.host.Address()
	r.mu.Lock()
	r.listed[id] = address
	r.mu.Unlock()
	n, err := openNode(Config{
		ID: id, DataDir: r.t.TempDir(), Listen: address, ClusterKey: make([]byte, 32), Voters: 1, StandbysMax: 1,
		LeaveOnClose: true, Ephemeral: true, BootstrapExpect: 1, AutoFinalize: r.autoFinalize,
		Discover: r.discover, Wiring: r.host.wiring(),
	}, testHooks{knows: knows})
	require.NoError(r.t, err)
	r.t.Cleanup(func() { _ = n.Abort() })
	r.replicas[id] = n
	kit.WaitFor(r.t, id+" is ready", func() bool { return n.internal().Ready() == nil })
	require.NoError(r.t, n.WaitHealthy(r.t.Context()))
}

func (r *rollout) stop(id string) {
	require.NoError(r.t, r.replicas[id].Close(r.t.Context()))
	delete(r.replicas, id)
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.listed, id)
}

func (r *rollout) discover(context.Context) ([]string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Values(r.listed)), nil
}

// An old spare stays ready after a finalization, so a rollback would count on it. The leader, a
// standby and a spare all give the same answer.
func TestUpgradeWaitsForSpares(t *testing.T) { bubble.Test(t, testUpgradeWaitsForSpares) }

func testUpgradeWaitsForSpares(t *testing.T) {
	r := newRollout(t, false)
	for _, id := range []string{"voter", "standby", "new"} {
		u, err := r.replicas[id].internal().Finalize(t.Context(), true)
		require.NoError(t, err, id)
		assert.Len(t, u.Nodes, 4, id)
		assert.Contains(t, u.Nodes, admin.NodeLevel{ID: "old", Latest: api.LevelReleased}, id)

		u, err = r.replicas[id].internal().Finalize(t.Context(), false)
		require.ErrorIs(t, err, backend.ErrRefused, id)
		assert.ErrorContains(t, err, "old runs a build that only supports "+levelReleased, id)
		assert.Equal(t, api.LevelReleased, u.Level, id)
	}
	assert.Equal(t, "old", r.replicas["voter"].ownHealth().SparesBehind)

	require.NoError(t, r.replicas["old"].Abort())
	time.Sleep(time.Minute)
	_, err := r.replicas["new"].internal().Finalize(t.Context(), false)
	require.ErrorContains(t, err, r.replicas["old"].address+" does not respond", "it might restart")

	r.start("old", api.LevelLatest) // which replaces the address in discovery
	time.Sleep(time.Minute)
	u, err := r.replicas["new"].internal().Finalize(t.Context(), false)
	require.NoError(t, err)
	assert.Equal(t, api.LevelLatest, u.Level)
	assert.Equal(t, api.LevelLatest, r.replicas["voter"].machine.Level())

	require.NoError(t, r.replicas["old"].Abort())
	time.Sleep(time.Minute)
	_, err = r.replicas["new"].internal().Finalize(t.Context(), false)
	require.NoError(t, err, "a silent spare, with nothing left to finalize")
}

func TestUpgradeIsFinalizedAfterTheLastSpare(t *testing.T) {
	bubble.Test(t, testUpgradeIsFinalizedAfterTheLastSpare)
}

func testUpgradeIsFinalizedAfterTheLastSpare(t *testing.T) {
	r := newRollout(t, true)
	voter := r.replicas["voter"]
	require.Equal(t, api.LevelReleased, voter.machine.Level())
	r.stop("old")
	kit.WaitFor(t, "the finalization", func() bool { return voter.machine.Level() == api.LevelLatest })
}

// The first replica of a rollout is a spare, and no member runs its build.
func TestUpgradeOnASpareOfAnOlderLeader(t *testing.T) {
	bubble.Test(t, testUpgradeOnASpareOfAnOlderLeader)
}

func testUpgradeOnASpareOfAnOlderLeader(t *testing.T) {
	r := newEmptyRollout(t)
	r.start("voter", api.LevelReleased)
	r.start("standby", api.LevelReleased)
	r.start("new", api.LevelLatest)
	spares := r.replicas["new"].spares.(fleetSpares)
	u, err := spares.finalizeUnderOlderLeader(t.Context(), true)
	require.NoError(t, err)
	assert.Len(t, u.Missing(), 2)
	_, err = spares.finalizeUnderOlderLeader(t.Context(), false)
	require.ErrorIs(t, err, backend.ErrRefused)
}

func TestUpgradeThatSkipsAReleaseStaysUnready(t *testing.T) {
	bubble.Test(t, testUpgradeThatSkipsAReleaseStaysUnready)
}

func testUpgradeThatSkipsAReleaseStaysUnready(t *testing.T) {
	h := newTestHost()
	outdated := h.startReplica(t, "outdated", testHooks{knows: api.LevelReleased - 1})
	require.NoError(t, outdated.WaitHealthy(t.Context()))
	current := h.startReplica(t, "current", testHooks{}, outdated)
	time.Sleep(time.Minute)
	require.ErrorContains(t, current.internal().Ready(), "the leader runs a lockd that is more than one release older")
}
