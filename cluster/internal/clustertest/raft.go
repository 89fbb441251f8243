package clustertest

import (
	"io"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// StoppedRaft returns a Raft that has shut down, and whose latest configuration has these servers.
// It fills a member.Table in a test that runs no cluster.
func StoppedRaft(t testing.TB, servers ...raft.Server) *raft.Raft {
	t.Helper()
	store := raft.NewInmemStore()
	members := raft.EncodeConfiguration(raft.Configuration{Servers: servers})
	require.NoError(t, store.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: members}))
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput = "not a member", io.Discard
	_, network := raft.NewInmemTransport("")
	r, err := raft.NewRaft(config, &raft.MockFSM{}, store, store, raft.NewDiscardSnapshotStore(), network)
	require.NoError(t, err)
	require.NoError(t, r.Shutdown().Error())
	return r
}
