package rpc

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/serving/access"
	"github.com/lockd-io/lockd/internal/serving/service"
	"github.com/lockd-io/lockd/internal/wire"
	"github.com/lockd-io/lockd/internal/wire/lockdv1"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// An operatorServer serves lockd.v1.Operator: it passes each call to the node.
type operatorServer struct {
	lockdv1.UnimplementedOperatorServer
	service *service.Service
}

// deadlineMargin is how long before the client's deadline a change is abandoned, so that the client
// learns how far it got.
const deadlineMargin = 500 * time.Millisecond

// withMargin returns a context that ends shortly before the client's deadline.
func withMargin(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return ctx, func() {}
	}
	return context.WithDeadline(ctx, deadline.Add(-min(deadlineMargin, time.Until(deadline)/4)))
}

// ChangeMembers implements lockdv1.OperatorServer.
func (s *operatorServer) ChangeMembers(
	r *lockdv1.ChangeMembersRequest, to grpc.ServerStreamingServer[lockdv1.Progress],
) error {
	o, err := s.service.Operator()
	if err == nil {
		ctx, cancel := withMargin(to.Context())
		defer cancel()
		err = o.ChangeMembers(ctx, admin.MemberChange{
			Action: admin.MemberAction(r.GetAction()), ID: r.GetId(), Address: r.GetAddress(), Old: r.GetOld(),
			NonVoter: r.GetNonVoter(), DryRun: r.GetDryRun(),
		}, func(text string) { _ = to.Send(&lockdv1.Progress{Text: text}) }) // if it fails, the context ends
	}
	return operatorError(err)
}

// ForceRelease implements lockdv1.OperatorServer.
func (s *operatorServer) ForceRelease(
	ctx context.Context, r *lockdv1.ForceReleaseRequest,
) (*lockdv1.ForceReleaseResponse, error) {
	o, err := s.service.Operator()
	if err != nil {
		return nil, operatorError(err)
	}
	session, token := api.SessionID(r.GetSession()), api.Token(r.GetToken())
	ended, err := o.ForceRelease(ctx, r.GetName(), session, token)
	if err != nil {
		return nil, operatorError(err)
	}
	access.SetEffect(ctx, access.ForcedEffect(session, token, ended.Grants))
	return &lockdv1.ForceReleaseResponse{Grants: uint32(ended.Grants), Token: uint64(ended.Token)}, nil
}

// Finalize implements lockdv1.OperatorServer.
func (s *operatorServer) Finalize(ctx context.Context, r *lockdv1.FinalizeRequest) (*lockdv1.FinalizeResponse, error) {
	o, err := s.service.Operator()
	if err != nil {
		return nil, operatorError(err)
	}
	u, err := o.Finalize(ctx, r.GetDryRun())
	if err != nil {
		return nil, operatorError(err)
	}
	response := &lockdv1.FinalizeResponse{Level: uint32(u.Level), Latest: uint32(u.Latest)}
	for _, n := range u.Nodes {
		response.Nodes = append(response.Nodes, &lockdv1.NodeLevel{Id: n.ID, Latest: uint32(n.Latest)})
	}
	return response, nil
}

// SaveSnapshot implements lockdv1.OperatorServer.
func (s *operatorServer) SaveSnapshot(
	_ *lockdv1.SaveSnapshotRequest, to grpc.ServerStreamingServer[lockdv1.SnapshotPart],
) error {
	o, err := s.service.Operator()
	if err == nil {
		err = o.SaveSnapshot(to.Context(), partWriter(func(b []byte) error {
			return to.Send(&lockdv1.SnapshotPart{Data: b})
		}))
	}
	return operatorError(err)
}

// operatorError converts an error, preserving whether the change may have taken effect.
func operatorError(err error) error {
	switch {
	case errors.Is(err, backend.ErrUnknown):
		return status.Error(codes.Aborted, err.Error())
	case errors.Is(err, backend.ErrRefused), errors.Is(err, backend.ErrConflict), errors.Is(err, backend.ErrLimit):
		// even after a timeout: nothing changed
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	return wire.StatusError(err)
}

// A partWriter splits writes into messages of bounded size.
type partWriter func([]byte) error

func (send partWriter) Write(b []byte) (written int, err error) {
	for len(b) > 0 {
		part := b[:min(len(b), wire.SnapshotPartMax)]
		if err := send(part); err != nil {
			return written, err
		}
		written, b = written+len(part), b[len(part):]
	}
	return written, nil
}

// RestoreSnapshot implements lockdv1.OperatorServer.
func (s *operatorServer) RestoreSnapshot(
	from grpc.ClientStreamingServer[lockdv1.RestoreSnapshotRequest, lockdv1.RestoreSnapshotResponse],
) error {
	o, err := s.service.Operator()
	if err != nil {
		return operatorError(err)
	}
	first, err := from.Recv()
	if err != nil {
		return err
	}
	done, err := o.RestoreSnapshot(from.Context(), &partReader{from: from, rest: first.GetData()}, admin.Restore{
		MinToken: api.Token(first.GetMinToken()), ClientsStopped: first.GetClientsStopped(),
		NoBackup: first.GetNoBackup(), LongestTTL: time.Duration(first.GetLongestTtlNanos()),
	})
	if err != nil {
		return operatorError(err)
	}
	return from.SendAndClose(&lockdv1.RestoreSnapshotResponse{
		Floor: uint64(done.Floor), QuietNanos: int64(done.Quiet), Keys: uint32(done.Keys),
	})
}

// A partReader reads the parts of a backup.
type partReader struct {
	from grpc.ClientStreamingServer[lockdv1.RestoreSnapshotRequest, lockdv1.RestoreSnapshotResponse]
	rest []byte
}

func (r *partReader) Read(b []byte) (int, error) {
	for len(r.rest) == 0 {
		next, err := r.from.Recv()
		if errors.Is(err, io.EOF) {
			return 0, io.EOF
		}
		if err != nil {
			return 0, err
		}
		r.rest = next.GetData()
	}
	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}
