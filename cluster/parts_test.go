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

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
)

// openEmpty starts a node that belongs to no cluster. It marks the test as parallel.
func openEmpty(t *testing.T, c Config) *Node {
	t.Helper()
	clustertest.Parallel(t)
	c.ID, c.DataDir = "empty", t.TempDir()
	c.Listen, c.NoGossip = "127.0.0.1:0", true
	n, err := Open(c)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, n.Close()) })
	return n
}

func wantEqual[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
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
	wantEqual(t, "snapshot bytes", n.machine.SnapshotBytes, 1<<20)
	wantEqual(t, "snapshot interval", n.raftOptions().SnapshotInterval, 2*time.Hour)
	wantEqual(t, "trailing logs", n.raftOptions().TrailingLogs, 77)

	ofTransport := reflect.ValueOf(n.raftTransport).Elem().FieldByName("layer").Elem().FieldByName("Options")
	for field, v := range ofTransport.Fields() {
		require.True(t, !v.IsZero(), "the transport lacks "+field.Name)
	}
	wantEqual(t, "the timeout of a Raft call", time.Duration(ofTransport.FieldByName("Timeout").Int()), 4*time.Minute)
	wantEqual(t, "the timeout of a vote", time.Duration(ofTransport.FieldByName("VoteTimeout").Int()), 10*time.Minute)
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
	n := openEmpty(t, Config{})
	for cause, refused := range map[error]bool{raft.ErrEnqueueTimeout: true, raft.ErrLeadershipLost: false} {
		_, err := n.committed(time.Now(), failedProposal{err: cause})
		assert.ErrorIs(t, err, cause)
		wantEqual(t, cause.Error(), errors.Is(err, leader.ErrRefused), refused)
	}
	wantEqual(t, "refused proposals", n.internal().Metrics().ProposalsRefused, 1)
}

func TestWriteTimeIsReported(t *testing.T) {
	n := openEmpty(t, Config{})
	for range writesMeasured {
		n.observeWrite(time.Millisecond)
	}
	wantEqual(t, "the metric", n.internal().Metrics().WriteTime, time.Millisecond)
	wantEqual(t, "the condition", n.condition().WriteTime, time.Millisecond)
}
