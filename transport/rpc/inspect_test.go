package rpc

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A linkedMachine has a lock and a job that both refer to the lock "hidden".
type linkedMachine struct{ *machine }

func (linkedMachine) Inspect(context.Context, backend.Query) (backend.View, error) {
	return backend.View{
		Locks: []api.LockView{{Name: "mine/a", WaitChain: []api.Link{{Name: "hidden"}}}},
		Jobs:  []api.JobView{{Job: &api.Job{Name: "mine/a", Lock: "hidden"}}},
	}, nil
}

func TestInspectHidesUnreadableNames(t *testing.T) {
	for prefix, want := range map[string]bool{"''": true, "mine/": false} {
		authorizer := accesstest.Open(t, "identities: []\nanyone: [{prefix: "+prefix+", rights: [read]}]\n")
		_, conn := serve(t, linkedMachine{newMachine()}, service.Options{Authorizer: authorizer})
		for _, q := range []backend.Query{{Name: "mine/a"}, {Name: "mine/a", Jobs: true}} {
			reply, err := lockdv1.NewLockdClient(conn).Inspect(t.Context(), wire.QueryRequest(q))
			require.NoError(t, err)
			assert.Equal(t, want, strings.Contains(reply.String(), "hidden"))
		}
	}
}

func TestInspectIsChargedAndRefunded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := usage.New()
		b := linkedMachine{newMachine()} // it responds even if the name is too long
		_, conn := serveOn(t, b, service.Options{Usage: table},
			func(l net.Listener) net.Listener { return countedListener{l, table, new(sync.Mutex)} })
		inspect := func(size int) codes.Code {
			_, err := lockdv1.NewLockdClient(conn).Inspect(t.Context(), &lockdv1.InspectRequest{Name: strings.Repeat("n", size)})
			return status.Code(err)
		}
		assert.Equal(t, codes.OK, inspect(1))
		assert.Equal(t, codes.OK, inspect(2*usage.SmallRequest))
		synctest.Wait()
		for _, r := range []usage.Resource{usage.Requests, usage.RequestBytes, usage.UnreadBytes} {
			assert.Zero(t, table.Total(r))
		}
		table.Of("bufconn").Add(usage.RequestBytes, usage.RequestBytesMax)
		assert.Equal(t, codes.OK, inspect(1))
		assert.Equal(t, codes.ResourceExhausted, inspect(2*usage.SmallRequest))
	})
}
