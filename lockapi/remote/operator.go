package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wire"
	"github.com/lockd-io/lockd/internal/wire/lockdv1"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

var _ admin.Operator = (*Backend)(nil)

// operatorNode waits for a node that can take an operator's request. That is the current link's
// node, or a node that refuses new links because this client has used up its connection quota, in
// which case link is nil. Such a node still accepts operator requests; see package
// internal/serving/usage.
func (b *Backend) operatorNode(ctx context.Context) (link *link, endpoint, address string, err error) {
	for {
		within, cancel := context.WithTimeout(ctx, helloTimeout)
		l, err := b.currentLink(within)
		cancel()
		if err == nil {
			return l, l.endpoint, l.address, nil
		}
		unreached, is := errors.AsType[*UnreachedError](err)
		if !is || ctx.Err() != nil {
			return nil, "", "", err
		}
		for _, p := range unreached.Endpoints {
			if errors.Is(p.Err, backend.ErrOverloaded) {
				return nil, p.Endpoint, p.Endpoint, nil
			}
		}
	}
}

// operate calls the connected node on a separate connection, because the main one follows the
// leader and some of these calls change the leader. It never retries.
func (b *Backend) operate(ctx context.Context, what string, call func(lockdv1.OperatorClient) error) error {
	_, endpoint, address, err := b.operatorNode(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	token, err := b.options.readToken()
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	conn, _, err := b.newConn(endpoint, address, token, grpc.WithPerRPCCredentials(clusterHeader{b.book}))
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	defer conn.Close()
	err = call(lockdv1.NewOperatorClient(conn))
	switch {
	case err == nil:
		return nil
	case status.Code(err) == codes.DeadlineExceeded && strings.Contains(err.Error(), "RST_STREAM"):
		// The node's copy of the deadline expired first, and it sent no response.
		return fmt.Errorf("%s: %w: %w", what, backend.ErrUnknown, context.DeadlineExceeded)
	case ctx.Err() != nil, status.Code(err) == codes.Unavailable:
		// The connection may have broken, or the node may have lost its leader, mid-call.
		return fmt.Errorf("%s: %w: %s", what, backend.ErrUnknown, status.Convert(err).Message())
	default:
		return fmt.Errorf("%s: %w", what, wire.ErrorOf(err))
	}
}

// StatusAt returns the status of the node at address (HOST:PORT), regardless of which node the
// backend is connected to.
func (b *Backend) StatusAt(ctx context.Context, address string) (s admin.Status, err error) {
	return b.statusAt(ctx, address, address)
}

// statusAt is StatusAt for one of the addresses of an endpoint.
func (b *Backend) statusAt(ctx context.Context, endpoint, address string) (s admin.Status, err error) {
	token, err := b.options.readToken()
	if err != nil {
		return s, err
	}
	conn, failed, err := b.newConn(endpoint, address, token)
	if err != nil {
		return s, err
	}
	defer conn.Close()
	reply, err := lockdv1.NewLockdClient(conn).Status(ctx, &lockdv1.StatusRequest{})
	switch why := failed.Load(); {
	case errors.Is(wire.ErrorOf(err), backend.ErrForbidden):
		return s, wire.ErrorOf(err)
	case err != nil && why != nil:
		return s, *why
	case err != nil:
		return s, b.refusalOf(err)
	}
	return wire.StatusOf(reply), nil
}

// ChangeMembers implements admin.Operator.
func (b *Backend) ChangeMembers(ctx context.Context, c admin.MemberChange, progress func(string)) error {
	return b.operate(ctx, "members "+string(c.Action), func(node lockdv1.OperatorClient) error {
		steps, err := node.ChangeMembers(ctx, &lockdv1.ChangeMembersRequest{
			Action: string(c.Action), Id: c.ID, Address: c.Address, Old: c.Old, NonVoter: c.NonVoter, DryRun: c.DryRun,
		})
		if err != nil {
			return err
		}
		for {
			step, err := steps.Recv()
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil {
				return err
			}
			progress(step.GetText())
		}
	})
}

// ForceRelease implements admin.Operator.
func (b *Backend) ForceRelease(
	ctx context.Context, name string, of api.SessionID, token api.Token,
) (ended admin.Forced, err error) {
	err = b.operate(ctx, "release "+name, func(node lockdv1.OperatorClient) error {
		r, err := node.ForceRelease(ctx, &lockdv1.ForceReleaseRequest{Name: name, Session: uint64(of), Token: uint64(token)})
		ended = admin.Forced{Grants: int(r.GetGrants()), Token: api.Token(r.GetToken())}
		return err
	})
	return ended, err
}

// Finalize implements admin.Operator.
func (b *Backend) Finalize(ctx context.Context, dryRun bool) (u admin.Upgrade, err error) {
	err = b.operate(ctx, "upgrade", func(node lockdv1.OperatorClient) error {
		r, err := node.Finalize(ctx, &lockdv1.FinalizeRequest{DryRun: dryRun})
		u = admin.Upgrade{Level: api.Level(r.GetLevel()), Latest: api.Level(r.GetLatest())}
		for _, n := range r.GetNodes() {
			u.Nodes = append(u.Nodes, admin.NodeLevel{ID: n.GetId(), Latest: api.Level(n.GetLatest())})
		}
		return err
	})
	return u, err
}

// SaveSnapshot implements admin.Operator.
func (b *Backend) SaveSnapshot(ctx context.Context, to io.Writer) error {
	return b.operate(ctx, "snapshot", func(node lockdv1.OperatorClient) error {
		parts, err := node.SaveSnapshot(ctx, &lockdv1.SaveSnapshotRequest{})
		if err != nil {
			return err
		}
		for {
			part, err := parts.Recv()
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil {
				return err
			}
			if _, err := to.Write(part.GetData()); err != nil {
				return status.Error(codes.Canceled, err.Error())
			}
		}
	})
}

// RestoreSnapshot implements admin.Operator.
func (b *Backend) RestoreSnapshot(
	ctx context.Context, from io.Reader, o admin.Restore,
) (done admin.Restored, err error) {
	if o.NoBackup {
		from = strings.NewReader("")
	}
	err = b.operate(ctx, "restore", func(node lockdv1.OperatorClient) error {
		stream, err := node.RestoreSnapshot(ctx)
		if err != nil {
			return err
		}
		if err := sendParts(stream, from, &lockdv1.RestoreSnapshotRequest{
			MinToken: uint64(o.MinToken), ClientsStopped: o.ClientsStopped, NoBackup: o.NoBackup,
			LongestTtlNanos: int64(o.LongestTTL),
		}); err != nil {
			return err
		}
		r, err := stream.CloseAndRecv()
		done = admin.Restored{Floor: api.Token(r.GetFloor()), Quiet: time.Duration(r.GetQuietNanos()), Keys: int(r.GetKeys())}
		return err
	})
	return done, err
}

// sendParts sends a backup. next carries the options for the first part.
func sendParts(
	to grpc.ClientStreamingClient[lockdv1.RestoreSnapshotRequest, lockdv1.RestoreSnapshotResponse], from io.Reader,
	next *lockdv1.RestoreSnapshotRequest,
) error {
	part := make([]byte, wire.SnapshotPartMax)
	for first := true; ; first = false {
		n, err := io.ReadFull(from, part)
		if n > 0 || first {
			next.Data = part[:n]
			if to.Send(next) != nil {
				return nil // the node rejected it; CloseAndRecv returns the reason
			}
			next = &lockdv1.RestoreSnapshotRequest{}
		}
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			return nil
		case err != nil:
			return status.Error(codes.Canceled, err.Error())
		}
	}
}
