package remote

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/internal/serving/host"
	"github.com/lockd-io/lockd/internal/serving/service"
	"github.com/lockd-io/lockd/internal/serving/usage"
	"github.com/lockd-io/lockd/internal/testing/assert"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/internal/wire"
	"github.com/lockd-io/lockd/internal/wire/lockdv1"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/rpc"
)

type withStatus struct{ *mem.Backend }

func (withStatus) Status(context.Context) (admin.Status, error) {
	return admin.Status{ClusterID: "c1", Node: "n1", Leader: "n1"}, nil
}

// Clients have used up an address's connection quota. An operator at that address can still read
// the node's status and revoke locks.
func TestOperatorWithoutAFreeConnection(t *testing.T) {
	machine := mem.New()
	t.Cleanup(func() { _ = machine.Close() })
	port, err := transport.Listen("127.0.0.1:0", transport.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = port.Close() })
	port.Usage().WithLimit(usage.Connections, 4) // two of them for the first identity
	s, err := service.New(withStatus{machine}, service.Options{Usage: port.Usage()})
	require.NoError(t, err)
	server := rpc.New(&host.Host{Service: s}, rpc.Options{})
	served := make(chan error, 1)
	go func() { served <- server.Serve(port.Listener(transport.GRPC)) }()
	t.Cleanup(func() {
		server.Close()
		_ = s.Close(context.Background())
		<-served
	})
	open := func() *Backend {
		b, err := Open([]string{port.Addr().String()}, Options{})
		require.NoError(t, err)
		t.Cleanup(func() { _ = b.Close() })
		return b
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range 2 {
		require.NoError(t, open().Reach(ctx))
	}
	operator := open()
	short, end := context.WithTimeout(ctx, 100*time.Millisecond)
	defer end()
	require.ErrorIs(t, operator.Reach(short), lockapi.ErrUnavailable, "a third client")
	if s, err := operator.Status(ctx); err != nil || s.Node != "n1" {
		t.Errorf("status: %+v, %v", s, err)
	}
	// This server does not support the call, so the error proves that it responded.
	if _, err := operator.ForceRelease(ctx, "x", 0, 0); !errors.Is(err, lockapi.ErrUnsupported) {
		t.Errorf("release: %v", err)
	}
}

func TestOperatorCallsKeepEveryField(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		for _, dry := range []bool{false, true} {
			s.expect(&lockdv1.ChangeMembersRequest{Action: "add", Id: "i", Address: "a", Old: "o", NonVoter: !dry, DryRun: dry},
				&lockdv1.Progress{Text: "1"}, &lockdv1.Progress{Text: "2"})
			change := admin.MemberChange{Action: admin.AddMember, ID: "i", Address: "a", Old: "o", NonVoter: !dry, DryRun: dry}
			progress := ""
			require.NoError(t, b.ChangeMembers(t.Context(), change, func(text string) { progress += text }))
			wantEqual(t, progress, "12")

			s.expect(&lockdv1.FinalizeRequest{DryRun: dry},
				&lockdv1.FinalizeResponse{Level: 1, Latest: 3, Nodes: []*lockdv1.NodeLevel{{Id: "n", Latest: 2}}})
			upgrade, err := b.Finalize(t.Context(), dry)
			require.NoError(t, err)
			wantEqual(t, upgrade, admin.Upgrade{Level: 1, Latest: 3, Nodes: []admin.NodeLevel{{ID: "n", Latest: 2}}})
		}
		s.expect(&lockdv1.ForceReleaseRequest{Name: "x", Session: 1, Token: 2},
			&lockdv1.ForceReleaseResponse{Grants: 3, Token: 4})
		forced, err := b.ForceRelease(t.Context(), "x", 1, 2)
		require.NoError(t, err)
		wantEqual(t, forced, admin.Forced{Grants: 3, Token: 4})

		s.expect(&lockdv1.StatusRequest{}, &lockdv1.StatusResponse{Node: "n2"})
		other, err := b.StatusAt(t.Context(), "b:1")
		require.NoError(t, err)
		wantEqual(t, other, admin.Status{Node: "n2"})
		s.fail(backend.ErrForbidden)
		_, err = b.StatusAt(t.Context(), "b:1")
		assert.ErrorIs(t, err, backend.ErrForbidden)
	})
}

// A call that was cut off might have taken effect, and is not retried.
func TestOperatorErrors(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		for sent, want := range map[error]error{
			backend.ErrUnavailable: backend.ErrUnknown, backend.ErrRefused: backend.ErrRefused,
		} {
			s.fail(sent)
			assert.ErrorIs(t, b.ChangeMembers(t.Context(), admin.MemberChange{}, nil), want)
			s.fail(sent)
			assert.ErrorIs(t, b.SaveSnapshot(t.Context(), io.Discard), want)
			s.fail(sent)
			_, err := b.RestoreSnapshot(t.Context(), bytes.NewReader(make([]byte, 1<<20)), admin.Restore{})
			assert.ErrorIs(t, err, want)
		}
		s.steps <- hang
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		_, err := b.Finalize(ctx, false)
		assert.ErrorIs(t, err, backend.ErrUnknown)
	})
}

func TestSaveSnapshot(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		part := &lockdv1.SnapshotPart{Data: []byte("ab")}
		s.expect(&lockdv1.SaveSnapshotRequest{}, part, part)
		var saved strings.Builder
		require.NoError(t, b.SaveSnapshot(t.Context(), &saved))
		wantEqual(t, saved.String(), "abab")
		s.expect(&lockdv1.SaveSnapshotRequest{}, part)
		require.True(t, b.SaveSnapshot(t.Context(), (*os.File)(nil)) != nil, "a failed write was ignored")
	})
}

func TestRestoreSnapshot(t *testing.T) {
	backup := append(make([]byte, wire.SnapshotPartMax), 'z')
	for options, parts := range map[admin.Restore][]*lockdv1.RestoreSnapshotRequest{
		{NoBackup: true}: {{NoBackup: true}},
		{MinToken: 1, ClientsStopped: true, LongestTTL: 2}: {
			{MinToken: 1, ClientsStopped: true, LongestTtlNanos: 2, Data: backup[:wire.SnapshotPartMax]},
			{Data: []byte("z")},
		},
	} {
		scripted(t, func(t *testing.T, s *script, b *Backend) {
			s.steps <- func(stream grpc.ServerStream) error {
				for _, part := range parts {
					s.receive(stream, part)
				}
				return stream.SendMsg(&lockdv1.RestoreSnapshotResponse{Floor: 3, QuietNanos: 4, Keys: 5})
			}
			done, err := b.RestoreSnapshot(t.Context(), bytes.NewReader(backup), options)
			require.NoError(t, err)
			wantEqual(t, done, admin.Restored{Floor: 3, Quiet: 4, Keys: 5})
		})
	}
}
