package rpc

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/transport/serving/service"
)

func TestCommandAboveALimitFailsAlone(t *testing.T) {
	m := newMachine()
	_, conn := serve(t, m, service.Options{})
	c := dial(t, conn)
	id := c.open(1)
	o := c.do(api.Command{
		Op: api.OpStore, Session: id, Seq: 1, Specs: []api.LockSpec{{Name: "x"}},
		Body: strings.Repeat("v", api.StoredSizeMax+1),
	})
	assert.ErrorIs(t, backend.ErrorOf(o.Result), backend.ErrUnsupported)
	assert.ErrorContains(t, backend.ErrorOf(o.Result), "older than the client")
	assert.Zero(t, m.reached(api.OpStore))
	assert.Equal(t, api.StatusOK, c.do(acquire(id, 2, "x")).Result.Status)
}

// If a node ignored a filter that it does not know, the client would take all locks for matches.
func TestCallWithAnUnknownFieldFails(t *testing.T) {
	_, conn := serve(t, newMachine(), service.Options{})
	node := lockdv1.NewLockdClient(conn)
	field15 := []byte{15 << 3, 1}

	inspect := &lockdv1.InspectRequest{}
	inspect.ProtoReflect().SetUnknown(field15)
	_, err := node.Inspect(t.Context(), inspect)
	assert.ErrorIs(t, wire.ErrorOf(err), backend.ErrUnsupported)
	require.ErrorContains(t, err, "older than the client")

	watch := &lockdv1.WatchRequest{}
	watch.ProtoReflect().SetUnknown(field15)
	events, err := node.Watch(t.Context(), watch)
	require.NoError(t, err)
	_, err = events.Recv()
	assert.ErrorContains(t, err, "older than the client")
}
