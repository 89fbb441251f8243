package rpc

import (
	"errors"
	"fmt"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/internal/serving/access"
	"github.com/lockd-io/lockd/internal/serving/service"
	"github.com/lockd-io/lockd/internal/testing/accesstest"
	"github.com/lockd-io/lockd/internal/wire"
	"github.com/lockd-io/lockd/internal/wire/lockdv1"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A client that may release locks under a prefix makes calls for those locks, for other locks, and
// for all locks.
func TestCallRights(t *testing.T) {
	text := "identities: [{name: me, tokens: [" + access.HashToken("me") +
		"], rules: [{prefix: mine/, rights: [release]}, {prefix: ours/, rights: [acquire]}]}]\n"
	guard := accesstest.Open(t, text)
	s := newServer(t, newMachine(), service.Options{Guard: guard})
	defer s.Close()
	ctx := guard.Caller("gRPC", nil, nil).With("me").Context(t.Context())
	const inspect, force = "/lockd.v1.Lockd/Inspect", "/lockd.v1.Operator/ForceRelease"
	const hold, free = "/lockd.v1.Operator/Hold", "/lockd.v1.Operator/Free"
	for _, c := range []struct {
		method  string
		request any
		may     bool
	}{
		{force, &lockdv1.ForceReleaseRequest{Name: "mine/x"}, true},
		{force, &lockdv1.ForceReleaseRequest{Name: "other"}, false},
		{hold, &lockdv1.HoldRequest{Name: "mine/x"}, false}, // it acquires
		{hold, &lockdv1.HoldRequest{Name: "ours/x"}, true},
		{"/lockd.v1.Operator/Ask", &lockdv1.AskRequest{Name: "ours/x"}, true},
		{"/lockd.v1.Operator/Ask", &lockdv1.AskRequest{Name: "other"}, false},
		{free, &lockdv1.FreeRequest{Name: "ours/x"}, true},
		{free, &lockdv1.FreeRequest{Name: "other"}, true}, // if the caller holds it
		{inspect, &lockdv1.InspectRequest{Name: "mine/x"}, true},
		{inspect, &lockdv1.InspectRequest{Name: "other"}, false},
		{inspect, &lockdv1.InspectRequest{Prefix: "mine/x"}, true},
		{inspect, &lockdv1.InspectRequest{Prefix: "min"}, false},
		{inspect, &lockdv1.InspectRequest{}, false}, // all locks
		{"/lockd.v1.Operator/ChangeMembers", &lockdv1.ChangeMembersRequest{}, false},
		{"/lockd.v1.Operator/SaveSnapshot", &lockdv1.SaveSnapshotRequest{}, false},
	} {
		if _, err := s.allow(ctx, c.method, c.request); (err == nil) != c.may ||
			err != nil && !errors.Is(wire.ErrorOf(err), lockapi.ErrForbidden) {
			t.Errorf("%s %v: %v", c.method, c.request, err)
		}
	}
}

// An operator learns whether a change may have taken effect, even if its retry was rejected.
func TestOutcomeOfAChange(t *testing.T) {
	for _, c := range []struct {
		err  error
		code codes.Code
	}{
		{backend.ErrRefused, codes.FailedPrecondition},
		{lockapi.ErrConflict, codes.FailedPrecondition},
		{&backend.LimitError{}, codes.FailedPrecondition},
		{lockapi.ErrUnknown, codes.Aborted},
		{fmt.Errorf("%w: %w", lockapi.ErrUnknown, backend.ErrRefused), codes.Aborted},
	} {
		if got := status.Code(operatorError(c.err)); got != c.code {
			t.Errorf("%v: %v", c.err, got)
		}
	}
}
