package rpc

import (
	"context"
	"errors"
	"io"
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/lockd-io/lockd/internal/serving/service"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/internal/wire"
	"github.com/lockd-io/lockd/internal/wire/lockdv1"
	"github.com/lockd-io/lockd/lockapi/admin"
)

func TestNodeRejectsAnotherClustersClient(t *testing.T) {
	_, conn := serve(t, newMachine(), service.Options{Status: func(context.Context) (admin.Status, error) {
		return admin.Status{ClusterID: "own", Predecessors: []string{"lost"}}, nil
	}})
	client := lockdv1.NewLockdClient(conn)
	for id, accepted := range map[string]bool{"": true, "own": true, "lost": true, "other": false} {
		ctx := metadata.AppendToOutgoingContext(t.Context(), wire.ClusterKey, id)
		if _, err := client.Inspect(ctx, &lockdv1.InspectRequest{}); (err == nil) != accepted {
			t.Errorf("a call for %q: %v", id, err)
		}
		stream, err := client.Stream(ctx)
		require.NoError(t, err)
		_, err = stream.Recv() // every client gets the hello
		require.NoError(t, err)
		require.NoError(t, stream.Send(&lockdv1.ClientFrame{}))
		require.NoError(t, stream.CloseSend())
		if _, err := stream.Recv(); errors.Is(err, io.EOF) != accepted {
			t.Errorf("a stream for %q: %v", id, err)
		}
	}
}
