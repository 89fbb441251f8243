package usage

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/backend"
)

func TestReserveIsRefundedAndOnlyForOperators(t *testing.T) {
	u := New().WithLimit(Connections, 64)
	taken := takeAll(u.Of("a"), Connections, Urgent)
	for range 64 {
		free, err := u.Take("a", Connections, 1, Operator)
		require.NoError(t, err)
		free()
	}
	_, err := u.Take("a", Connections, 1, Urgent)
	require.ErrorIs(t, err, backend.ErrOverloaded)
	require.NoError(t, u.Open("a", func() { t.Error("admitted beyond the quota") }).Admit("a", Operator))
	require.Equal(t, taken, u.Total(Connections), "operator requests change the total")
}

func TestOrdinaryMeterLeavesRoomForUrgentRequests(t *testing.T) {
	a := New().Of("a")
	require.ErrorIs(t, a.Meter(Ordinary).Reach(RequestBytesMax/3), backend.ErrOverloaded)
	require.NoError(t, a.Meter(Urgent).Reach(RequestBytesMax/3))
}

func TestRejectedPartialRequestIsRefunded(t *testing.T) {
	u := New()
	c := u.Open("a", nil)
	c.BeginRequest()
	require.NoError(t, c.Received(partialStep, PartialBytesMax))
	require.ErrorIs(t, c.Received(PartialBytesMax, PartialBytesMax), backend.ErrOverloaded)
	c.EndRequest(0)
	require.Zero(t, u.Total(PartialBytes), "the request is still charged")
	c.Close()
	require.NoError(t, c.Admit("a", Urgent))
	require.Zero(t, u.Total(Connections), "a closed connection is admitted")
}
