package cluster

import (
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// openEmpty starts a node that belongs to no cluster.
func openEmpty(t *testing.T, c Config) *Node {
	t.Helper()
	c.ID, c.DataDir = "empty", t.TempDir()
	c.Listen = "127.0.0.1:0"
	c.Wiring.Network, c.Wiring.Clock = newTestHost(), bubble.Clock
	n, err := Open(c)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, n.Abort()) })
	return n
}

// wantAllSet fails the test if a struct has a zero field other than the optional ones.
func wantAllSet(t *testing.T, value any, optional ...string) {
	t.Helper()
	for field, v := range reflect.ValueOf(value).Fields() {
		if v.IsZero() && !slices.Contains(optional, field.Name) {
			t.Errorf("%T.%s is not set", value, field.Name)
		}
	}
}

// Most options of a node's components can be omitted, which silently disables a feature.
func TestConfigReachesEveryComponent(t *testing.T) {
	bubble.Test(t, testConfigReachesEveryComponent)
}

func testConfigReachesEveryComponent(t *testing.T) {
	n := openEmpty(t, Config{
		Join: []string{"127.0.0.1:2"}, Moved: true, ClusterKey: make([]byte, 16),
		BootstrapExpect: 1, BootstrapAlone: true, AwaitBackup: true, HeartbeatTimeout: time.Minute,
		SnapshotBytes: 1 << 20, SnapshotInterval: 2 * time.Hour, TrailingLogs: 77,
		Logger: slog.New(slog.DiscardHandler),
	})
	wantAllSet(t, n.peers.Options, "Credentials")
	for _, options := range []any{
		n.machine.Options, n.members.Options, n.link.Options, n.server.ServerOptions,
		n.driver.Hooks,
	} {
		wantAllSet(t, options)
	}
	wantAllSet(t, n.raftOptions(), "NoElections") // only for a default directory that has moved
	wantAllSet(t, n.driver.Options, "Passive")    // only with Voters
	wantAllSet(t, n.newProposer().Options, "InboxBytes")
	assert.EqualValues(t, 1<<20, n.machine.SnapshotBytes, "snapshot bytes")
	assert.Equal(t, 2*time.Hour, n.raftOptions().SnapshotInterval, "snapshot interval")
	assert.EqualValues(t, 77, n.raftOptions().TrailingLogs, "trailing logs")

	ofTransport := reflect.ValueOf(n.raftTransport).Elem().FieldByName("layer").Elem().FieldByName("Options")
	for field, v := range ofTransport.Fields() {
		require.False(t, v.IsZero(), "the transport lacks "+field.Name)
	}
	assert.Equal(t, 4*time.Minute, time.Duration(ofTransport.FieldByName("Timeout").Int()),
		"the timeout of a Raft call")
	assert.Equal(t, 10*time.Minute, time.Duration(ofTransport.FieldByName("VoteTimeout").Int()),
		"the timeout of a vote")
}

func TestClusterHasEveryCapability(t *testing.T) {
	wantAllSet(t, new(Node).Capabilities(), "Caveat")
}

// A failedProposal is what Raft returns for an entry that it has not committed.
type failedProposal struct {
	raft.ApplyFuture
	err error
}

func (f failedProposal) Error() error { return f.err }

// The proposer retries only the entries that are marked as refused.
func TestRefusedProposalsAreMarkedAndCounted(t *testing.T) {
	bubble.Test(t, testRefusedProposalsAreMarkedAndCounted)
}

func testRefusedProposalsAreMarkedAndCounted(t *testing.T) {
	n := openEmpty(t, Config{})
	for cause, refused := range map[error]bool{raft.ErrEnqueueTimeout: true, raft.ErrLeadershipLost: false} {
		_, err := n.committed(time.Now(), failedProposal{err: cause})
		assert.ErrorIs(t, err, cause)
		assert.Equal(t, refused, errors.Is(err, leader.ErrRefused), cause.Error())
	}
	assert.EqualValues(t, 1, n.internal().Metrics().ProposalsRefused, "refused proposals")
}

func TestWriteTimeIsReported(t *testing.T) { bubble.Test(t, testWriteTimeIsReported) }

func testWriteTimeIsReported(t *testing.T) {
	n := openEmpty(t, Config{})
	for range latenciesMeasured {
		n.observeWrite(time.Millisecond)
	}
	assert.Equal(t, time.Millisecond, n.internal().Metrics().WriteTime, "the metric")
	assert.Equal(t, time.Millisecond, n.condition().WriteTime, "the condition")
}
