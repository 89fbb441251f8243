package rpc

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// allow is the access.Allow for the server's calls. service.Conn checks a stream's commands
// individually.
func (s *Server) allow(ctx context.Context, method string, request any) error {
	if method != lockdv1.Lockd_Stream_FullMethodName { // which sends its hello first: see stream.run
		if err := s.checkCluster(ctx); err != nil {
			return err
		}
	}
	// Protobuf would ignore a newer client's filter, and the response would look like its result.
	if m, ok := request.(proto.Message); ok && len(m.ProtoReflect().GetUnknown()) > 0 {
		return status.Error(codes.Unimplemented, notUnderstood)
	}
	who := s.service.Authorizer.CallerOf(ctx)
	switch r, inspects := request.(*lockdv1.InspectRequest); {
	case !inspects:
		return wire.StatusError(who.Check(method))
	case r.GetName() == "":
		return wire.StatusError(who.CheckPrefix(method, r.GetPrefix()))
	default:
		return wire.StatusError(who.Check(method, r.GetName()))
	}
}

// exchangeFormats sends the stream's header, with this build's format version, and rejects a
// client with another.
func (s *Server) exchangeFormats(stream grpc.ServerStream) error {
	header := wire.Format()
	if why := s.service.Forgets(); why != "" {
		header.Set(wire.ForgetsKey, why)
	}
	if err := stream.SetHeader(header); err != nil {
		return err
	}
	sent, _ := metadata.FromIncomingContext(stream.Context())
	if err := wire.CheckFormat(sent); err != nil {
		s.log.Info("rpc: refused a client", "error", err)
		return status.Errorf(codes.Unimplemented, "the node refuses a client %v: use the node's build of lockd", err)
	}
	return nil
}

// checkCluster rejects a call from a client of another cluster. The status is Unavailable, so that
// the client tries another node.
func (s *Server) checkCluster(ctx context.Context) error {
	ids := metadata.ValueFromIncomingContext(ctx, wire.ClusterKey)
	if len(ids) == 0 {
		return nil
	}
	return wire.StatusError(s.service.CheckCluster(ctx, ids[0]))
}
