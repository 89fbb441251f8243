package service

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
)

//fault:node-serves-another-cluster
func TestCheckCluster(t *testing.T) {
	s := serve(t, mem.New(), Options{Status: func(context.Context) (admin.Status, error) {
		return admin.Status{ClusterID: "own", Predecessors: []string{"lost", "older"}}, nil
	}})
	for _, id := range []string{"", "own", "lost", "older"} {
		require.NoError(t, s.CheckCluster(t.Context(), id))
	}
	require.ErrorIs(t, s.CheckCluster(t.Context(), "other"), ErrWrongCluster)
	s.node.Health = func() error { return errors.New("waiting for a backup") }
	require.ErrorIs(t, s.CheckCluster(t.Context(), "other"), backend.ErrUnavailable)
	require.NoError(t, s.CheckCluster(t.Context(), "own"))
}
