package rpc

import (
	"errors"
	"testing"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// A client that may release locks under a prefix makes calls for those locks, for other locks, and
// for all locks.
func TestCallRights(t *testing.T) {
	text := "identities: [{name: me, auth-tokens: [" + access.HashAuthToken("me") +
		"], rules: [{prefix: mine/, rights: [release]}]}]\n"
	authorizer := accesstest.Open(t, text)
	s := newServer(t, newMachine(), service.Options{Authorizer: authorizer})
	defer s.Close()
	ctx := authorizer.Caller("gRPC", nil, nil).With("me").Context(t.Context())
	const inspect = "/lockd.v1.Lockd/Inspect"
	for _, c := range []struct {
		method  string
		request any
		may     bool
	}{
		{inspect, &lockdv1.InspectRequest{Name: "mine/x"}, true},
		{inspect, &lockdv1.InspectRequest{Name: "other"}, false},
		{inspect, &lockdv1.InspectRequest{Prefix: "mine/x"}, true},
		{inspect, &lockdv1.InspectRequest{Prefix: "min"}, false},
		{inspect, &lockdv1.InspectRequest{}, false}, // all locks
	} {
		if err := s.allow(ctx, c.method, c.request); (err == nil) != c.may ||
			err != nil && !errors.Is(wire.ErrorOf(err), lockapi.ErrForbidden) {
			t.Errorf("%s %v: got %v; want allowed: %t, and otherwise ErrForbidden", c.method, c.request, err, c.may)
		}
	}
}
