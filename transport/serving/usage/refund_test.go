package usage

import (
	"net"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/backend"
)

func TestAddressesThatShareAQuota(t *testing.T) {
	for from, want := range map[string]string{
		"127.0.0.2:1": loopback, "[::1]:1": loopback, "10.0.0.7:1": "10.0.0.7", "[::ffff:10.0.0.7]:1": "10.0.0.7",
		"[2001:db8:0:1:ffff::9]:1": "2001:db8:0:1::/64",
	} {
		if got := AddressOf(net.TCPAddrFromAddrPort(netip.MustParseAddrPort(from))); got != want {
			t.Errorf("%s counts as %s, want %s", from, got, want)
		}
	}
}

func TestMeterRefundsExactlyItsCharge(t *testing.T) {
	table := New()
	meter := table.Of("a").Meter(Urgent)
	for range 2 {
		for _, size := range []int{100, 300, 200} {
			require.NoError(t, meter.Reach(size))
		}
		require.ErrorIs(t, meter.Reach(RequestBytesMax), backend.ErrOverloaded)
		require.Equal(t, 300, table.Total(RequestBytes), "the charge is not the largest accepted size")
		meter.Free()
		meter.Free()
		require.Zero(t, table.Total(RequestBytes), "the refund differs from the charge")
	}
}

// A connection is spared up to a limit when its identity's quota is exhausted, and nothing is
// charged to it after Close.
func TestSparedConnection(t *testing.T) {
	const spared = 10
	table := New()
	table.Of("a").Add(UnreadBytes, UnreadBytesMax)
	conn := table.Open("a", nil)
	require.ErrorIs(t, conn.Take(UnreadBytes, 2*spared+1, spared), backend.ErrOverloaded)
	require.NoError(t, conn.Take(UnreadBytes, spared, spared))
	require.NoError(t, conn.Check(UnreadBytes, spared))
	require.NoError(t, conn.Take(UnreadBytes, 2*spared, spared))
	require.ErrorIs(t, conn.Check(UnreadBytes, spared), backend.ErrOverloaded)
	require.ErrorIs(t, conn.Take(UnreadBytes, 1, spared), backend.ErrOverloaded)
	conn.Close()
	conn.Close()
	require.NoError(t, conn.Take(UnreadBytes, 1, spared))
	conn.Add(UnreadBytes, -spared)
	require.Equal(t, UnreadBytesMax, table.Total(UnreadBytes), "a closed connection changes the total")
}
