package rpc

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/metadata"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/transport/serving/service"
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
		stream, err := client.Stream(withFormat(ctx))
		require.NoError(t, err)
		_, err = stream.Recv() // every client gets the hello
		require.NoError(t, err)
		require.NoError(t, stream.Send(&lockdv1.ClientFrame{}))
		require.NoError(t, stream.CloseSend())
		for err == nil { // an empty frame gets a heartbeat, unless the stream ends first
			_, err = stream.Recv()
		}
		if errors.Is(err, io.EOF) != accepted {
			t.Errorf("a stream for %q: %v", id, err)
		}
	}
}

// withFormat adds what a client of this build sends with a stream.
func withFormat(ctx context.Context) context.Context {
	md, _ := metadata.FromOutgoingContext(ctx)
	return metadata.NewOutgoingContext(ctx, metadata.Join(md, wire.Format()))
}

// Such a client gets no hello, so it sends no command.
func TestNodeRejectsAnotherBuildsClient(t *testing.T) {
	_, conn := serve(t, newMachine(), service.Options{})
	for _, sent := range []metadata.MD{nil, metadata.Pairs(wire.FormatKey, "257")} {
		stream, err := lockdv1.NewLockdClient(conn).Stream(metadata.NewOutgoingContext(t.Context(), sent))
		require.NoError(t, err)
		if _, err := stream.Recv(); err == nil || !strings.Contains(err.Error(), "use the node's build") {
			t.Errorf("a client with %v: %v, want a refusal with advice", sent, err)
		}
		header, _ := stream.Header()
		require.NoError(t, wire.CheckFormat(header), "the node's own version")
	}
}
