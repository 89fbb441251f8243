package rpc

import (
	"context"
	"strings"

	"google.golang.org/grpc/metadata"

	"github.com/lockd-io/lockd/internal/serving/access"
	"github.com/lockd-io/lockd/internal/wire"
	"github.com/lockd-io/lockd/internal/wire/lockdv1"
)

// allow is the access.Gate for the server's calls. service.Conn checks a stream's commands
// individually.
func (s *Server) allow(ctx context.Context, method string, request any) (access.Done, error) {
	if method != lockdv1.Lockd_Stream_FullMethodName { // which sends its hello first: see stream.run
		if err := s.checkCluster(ctx); err != nil {
			return nil, err
		}
	}
	who := s.service.Guard.CallerOf(ctx)
	if r, ok := request.(*lockdv1.InspectRequest); ok && r.GetName() == "" {
		return nil, wire.StatusError(who.CheckPrefix(method, r.GetPrefix()))
	}
	done, err := who.Begin(method, subjects(request)...)
	return done, wire.StatusError(err)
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

// subjects returns the names that a request refers to, for authorization and the audit log.
func subjects(request any) []string {
	switch r := request.(type) {
	case *lockdv1.InspectRequest:
		return []string{r.GetName()}
	case *lockdv1.ForceReleaseRequest:
		return []string{r.GetName()}
	case *lockdv1.AskRequest:
		return []string{r.GetName()}
	case *lockdv1.HoldRequest:
		return []string{r.GetName()}
	case *lockdv1.FreeRequest:
		return []string{r.GetName()}
	case *lockdv1.ChangeMembersRequest:
		return []string{strings.Join(strings.Fields(r.GetAction()+" "+r.GetId()+" "+r.GetAddress()+" "+r.GetOld()), " ")}
	default:
		return nil
	}
}
