package rpc

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/serving/service"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/internal/wire"
	"github.com/lockd-io/lockd/internal/wire/lockdv1"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
)

func wantEqual[T any](t *testing.T, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got, cmp.Comparer(proto.Equal)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// A recordingOperator reports the arguments of each call.
type recordingOperator struct {
	*machine
	calls chan []any
}

func (o recordingOperator) ChangeMembers(ctx context.Context, c admin.MemberChange, progress func(string)) error {
	deadline, _ := ctx.Deadline()
	o.calls <- []any{c, time.Until(deadline)}
	progress("added")
	return backend.ErrRefused
}

func (o recordingOperator) ForceRelease(
	_ context.Context, name string, of api.SessionID, token api.Token,
) (admin.Forced, error) {
	o.calls <- []any{name, of, token}
	return admin.Forced{Grants: 2, Token: 9}, nil
}

func (o recordingOperator) Finalize(_ context.Context, dryRun bool) (admin.Upgrade, error) {
	o.calls <- []any{dryRun}
	return admin.Upgrade{Level: 1, Latest: 3, Nodes: []admin.NodeLevel{{ID: "a", Latest: 2}}}, nil
}

func (recordingOperator) SaveSnapshot(_ context.Context, to io.Writer) error {
	_, err := io.Copy(to, bytes.NewReader(make([]byte, wire.SnapshotPartMax+1)))
	return err
}

func (o recordingOperator) RestoreSnapshot(_ context.Context, from io.Reader, r admin.Restore) (admin.Restored, error) {
	data, err := io.ReadAll(from)
	o.calls <- []any{string(data), r}
	return admin.Restored{Floor: 5, Quiet: 6, Keys: 7}, err
}

func serveOperator(t *testing.T) (lockdv1.OperatorClient, <-chan []any) {
	o := recordingOperator{newMachine(), make(chan []any, 1)}
	_, conn := serve(t, o, service.Options{})
	return lockdv1.NewOperatorClient(conn), o.calls
}

func TestOperatorCallsKeepTheirFields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, calls := serveOperator(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		change := &lockdv1.ChangeMembersRequest{
			Action: "replace", Id: "d", Address: "d:1", Old: "c", NonVoter: true, DryRun: true,
		}
		wantEqual(t, subjects(change), []string{"replace d d:1 c"})
		steps, err := client.ChangeMembers(ctx, change)
		require.NoError(t, err)
		step, err := steps.Recv()
		require.NoError(t, err)
		wantEqual(t, step.GetText(), "added")
		wantEqual(t, <-calls, []any{
			admin.MemberChange{Action: "replace", ID: "d", Address: "d:1", Old: "c", NonVoter: true, DryRun: true},
			time.Minute - deadlineMargin,
		})
		_, err = steps.Recv()
		wantEqual(t, status.Code(err), codes.FailedPrecondition)

		forced, err := client.ForceRelease(ctx, &lockdv1.ForceReleaseRequest{Name: "x", Session: 3, Token: 4})
		require.NoError(t, err)
		wantEqual(t, <-calls, []any{"x", api.SessionID(3), api.Token(4)})
		wantEqual(t, forced, &lockdv1.ForceReleaseResponse{Grants: 2, Token: 9})

		upgrade, err := client.Finalize(ctx, &lockdv1.FinalizeRequest{DryRun: true})
		require.NoError(t, err)
		wantEqual(t, <-calls, []any{true})
		wantEqual(t, upgrade,
			&lockdv1.FinalizeResponse{Level: 1, Latest: 3, Nodes: []*lockdv1.NodeLevel{{Id: "a", Latest: 2}}})
	})
}

func TestSnapshotsTravelInParts(t *testing.T) {
	client, calls := serveOperator(t)
	parts, err := client.SaveSnapshot(t.Context(), &lockdv1.SaveSnapshotRequest{})
	require.NoError(t, err)
	for _, want := range []int{wire.SnapshotPartMax, 1} {
		part, err := parts.Recv()
		require.NoError(t, err)
		wantEqual(t, len(part.GetData()), want)
	}
	_, err = parts.Recv()
	require.ErrorIs(t, err, io.EOF)

	for want, first := range map[admin.Restore]*lockdv1.RestoreSnapshotRequest{
		{MinToken: 3, ClientsStopped: true, LongestTTL: 4}: {MinToken: 3, ClientsStopped: true, LongestTtlNanos: 4},
		{MinToken: 3, NoBackup: true}:                      {MinToken: 3, NoBackup: true},
	} {
		restore, err := client.RestoreSnapshot(t.Context())
		require.NoError(t, err)
		first.Data = []byte("back")
		for _, part := range []*lockdv1.RestoreSnapshotRequest{first, {}, {Data: []byte("up")}} {
			require.NoError(t, restore.Send(part))
		}
		done, err := restore.CloseAndRecv()
		require.NoError(t, err)
		wantEqual(t, <-calls, []any{"backup", want})
		wantEqual(t, done, &lockdv1.RestoreSnapshotResponse{Floor: 5, QuietNanos: 6, Keys: 7})
	}
}

func TestManualHoldsKeepTheirFields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := mem.New()
		t.Cleanup(func() { _ = b.Close() })
		_, conn := serve(t, b, service.Options{})
		client := lockdv1.NewOperatorClient(conn)
		hold := func(r *lockdv1.HoldRequest, want bool) string {
			t.Helper()
			got, err := client.Hold(t.Context(), r)
			require.NoError(t, err)
			wantEqual(t, got.GetHeld(), want)
			return got.GetLock().String()
		}
		lock := hold(&lockdv1.HoldRequest{
			Name: "a/", By: &lockdv1.Person{As: "anna"}, Why: "repairs", Recursive: true, LifeNanos: int64(time.Second),
		}, true)
		require.True(t, strings.Contains(lock, "anna") && strings.Contains(lock, "repairs"), lock)
		ben := &lockdv1.Person{User: "ben", Key: "key"}
		hold(&lockdv1.HoldRequest{Name: "a/x", By: ben, Request: 1}, false)
		waits := &lockdv1.HoldRequest{Name: "a/x", By: ben, Request: 2, WaitNanos: int64(5 * time.Second)}
		hold(waits, true)
		for _, force := range []bool{false, true} { // without the key
			got, err := client.Free(t.Context(),
				&lockdv1.FreeRequest{Name: "a/x", By: &lockdv1.Person{User: "ben"}, Force: force})
			require.NoError(t, err)
			wantEqual(t, []any{got.GetFreed(), got.GetLock().GetName()}, []any{force, "a/x"})
		}
		hold(waits, false) // a delayed duplicate
	})
}
