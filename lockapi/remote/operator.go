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

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/wire"
	"github.com/lockd-io/lockd/transport/wire/lockdv1"
)

var _ admin.Operator = (*Backend)(nil)

// operatorNode returns the node for an operator's request, as soon as there is one: that of the
// current link, or one that refuses a link because this client has used up its connections there.
// Such a node accepts operators' requests all the same (package transport/usage). link is nil then.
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

// operate calls the node that this backend is connected to, on a connection of its own: the other
// one moves to the new leader when that changes, which some of these calls cause. Nothing is sent
// twice.
func (b *Backend) operate(ctx context.Context, what string, call func(lockdv1.OperatorClient) error) error {
	_, endpoint, address, err := b.operatorNode(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	token, err := b.options.readToken()
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	conn, _, err := b.newConn(endpoint, address, token)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	defer conn.Close()
	err = call(lockdv1.NewOperatorClient(conn))
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil, status.Code(err) == codes.Unavailable:
		// The connection may have broken, or the node has lost its leader, in the middle.
		return fmt.Errorf("%s: %w: %s", what, backend.ErrUnknown, status.Convert(err).Message())
	default:
		return fmt.Errorf("%s: %w", what, wire.ErrorOf(err))
	}
}

// StatusAt asks the node at one address for its status, whichever node this backend uses. The address is HOST:PORT.
func (b *Backend) StatusAt(ctx context.Context, address string) (s admin.Status, err error) {
	token, err := b.options.readToken()
	if err != nil {
		return s, err
	}
	conn, failed, err := b.newConn(address, address, token)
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
		return s, refusalOf(err)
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
func (b *Backend) ForceRelease(ctx context.Context, name string, of fsm.SessionID, token fsm.Token) (ended admin.Forced, err error) {
	err = b.operate(ctx, "release "+name, func(node lockdv1.OperatorClient) error {
		r, err := node.ForceRelease(ctx, &lockdv1.ForceReleaseRequest{Name: name, Session: uint64(of), Token: uint64(token)})
		ended = admin.Forced{Grants: int(r.GetGrants()), Token: fsm.Token(r.GetToken())}
		return err
	})
	return ended, err
}

// Finalize implements admin.Operator.
func (b *Backend) Finalize(ctx context.Context, dryRun bool) (u admin.Upgrade, err error) {
	err = b.operate(ctx, "upgrade", func(node lockdv1.OperatorClient) error {
		r, err := node.Finalize(ctx, &lockdv1.FinalizeRequest{DryRun: dryRun})
		u = admin.Upgrade{Level: fsm.Level(r.GetLevel()), Latest: fsm.Level(r.GetLatest())}
		for _, n := range r.GetNodes() {
			u.Nodes = append(u.Nodes, admin.NodeLevel{ID: n.GetId(), Latest: fsm.Level(n.GetLatest())})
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
func (b *Backend) RestoreSnapshot(ctx context.Context, from io.Reader, o admin.Restore) (done admin.Restored, err error) {
	if o.NoBackup {
		from = strings.NewReader("")
	}
	err = b.operate(ctx, "restore", func(node lockdv1.OperatorClient) error {
		stream, err := node.RestoreSnapshot(ctx)
		if err != nil {
			return err
		}
		if err := sendParts(stream, from, &lockdv1.RestoreSnapshotRequest{
			Epoch: uint32(o.Epoch), ClientsStopped: o.ClientsStopped, SkipEpochs: o.SkipEpochs, NoBackup: o.NoBackup, LongestTtlNanos: int64(o.LongestTTL),
		}); err != nil {
			return err
		}
		r, err := stream.CloseAndRecv()
		done = admin.Restored{Epoch: fsm.Epoch(r.GetEpoch()), Quiet: time.Duration(r.GetQuietNanos()), Keys: int(r.GetKeys())}
		return err
	})
	return done, err
}

// sendParts sends a backup, the first part with the options in next.
func sendParts(to grpc.ClientStreamingClient[lockdv1.RestoreSnapshotRequest, lockdv1.RestoreSnapshotResponse], from io.Reader, next *lockdv1.RestoreSnapshotRequest) error {
	part := make([]byte, wire.SnapshotPartMax)
	for {
		n, err := io.ReadFull(from, part)
		if n > 0 || next.GetEpoch() > 0 || next.GetNoBackup() {
			next.Data = part[:n]
			if to.Send(next) != nil {
				return nil // the node has refused it: CloseAndRecv returns why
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
