package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

func TestClientsCannotSendInternalCommands(t *testing.T) {
	bubble.Test(t, testClientsCannotSendInternalCommands)
}

func testClientsCannotSendInternalCommands(t *testing.T) {
	n := openEmpty(t, Config{})
	require.NoError(t, n.Abort()) // so that no command waits for a leader
	for _, op := range []api.Op{
		api.OpTakeover, api.OpRecover, api.OpSupersede, api.OpLevel, api.OpDisconnect, api.OpWindDown, api.OpReclaim,
	} {
		_, err := n.internal().Do(t.Context(), api.Command{Op: op, Nonce: backend.NewNonce()})
		assert.ErrorIs(t, err, errInternalCommand, op.String())
	}
}

func TestSubmitToAStoppedNodeResponds(t *testing.T) {
	bubble.Test(t, testSubmitToAStoppedNodeResponds)
}

func testSubmitToAStoppedNodeResponds(t *testing.T) {
	n := openEmpty(t, Config{})
	require.NoError(t, n.Abort())
	var got error
	n.internal().Submit(*clustertest.Release(1, 1), func(_ api.Key, _ api.Result, err error) { got = err })
	assert.ErrorIs(t, got, backend.ErrClosed)
}

// These commands must not be resent after their client has left.
func TestSessionlessCommands(t *testing.T) {
	for c, want := range map[*api.Command]bool{
		{Op: api.OpAcquire}:                            false,
		{Op: api.OpAcquire, Expires: 1}:                true,
		{Op: api.OpAcquire, Behalf: api.BehalfAnother}: true,
		{Op: api.OpWrite}:                              true,
		{Op: api.OpKeyspace}:                           true,
	} {
		assert.Equal(t, want, isSessionless(c), c.Op.String())
	}
}
