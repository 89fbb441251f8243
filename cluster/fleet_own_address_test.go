package cluster

import (
	"context"
	"crypto/rand"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/porttest"
)

// A node that has guessed the wrong one of its addresses forms its cluster at the listed one. It
// keeps that when it restarts while discovery fails.
//
//fault:guess-stays
func TestGuessedAddressIsCorrected(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	testGuess(t, "")
	testGuess(t, t.TempDir())
}

func testGuess(t *testing.T, dir string) {
	_, port, _ := net.SplitHostPort(porttest.Address(t))
	listed, wrong := net.JoinHostPort("127.0.0.1", port), net.JoinHostPort("127.0.0.2", port)
	given := Config{
		DataDir: dir,
		Voters:  3, Listen: ":" + port, ClusterKey: []byte(rand.Text()), HeartbeatTimeout: 200 * time.Millisecond,
		BootstrapWait: time.Millisecond, BootstrapExpect: 1,
		Discover: func(context.Context) ([]string, error) { return []string{listed}, nil },
	}
	c := given
	require.NoError(t, c.SetDefaults(t.Context(), ""))
	c.Advertise, c.defaults.guess.address = wrong, wrong // this host might have no second network
	run := func() error {
		require.NoError(t, c.SetDefaults(t.Context(), ""))
		n, err := Open(c)
		require.NoError(t, err)
		defer n.Abort()
		return n.WaitHealthy(t.Context())
	}
	require.ErrorIs(t, run(), ErrRetired)
	require.NoError(t, run())
	assert.Equal(t, listed, c.Advertise, "the corrected address")

	c = given
	c.Discover = func(context.Context) ([]string, error) { return nil, context.DeadlineExceeded }
	require.NoError(t, c.SetDefaults(t.Context(), ""))
	assert.Equal(t, listed, c.Advertise, "the address after a restart")
}

// The only voter moves to a host with two networks, and commits its guess before it is listed.
func TestOnlyVoterCorrectsItsGuess(t *testing.T) {
	_, port, _ := net.SplitHostPort(porttest.Address(t))
	listed, wrong := net.JoinHostPort("127.0.0.1", port), net.JoinHostPort("127.0.0.2", port)
	c := Config{
		DataDir: t.TempDir(), Advertise: wrong,
		Voters: 3, Listen: ":" + port, ClusterKey: []byte(rand.Text()), HeartbeatTimeout: 200 * time.Millisecond,
		BootstrapWait: time.Millisecond, BootstrapExpect: 1,
		Discover: func(context.Context) ([]string, error) { return []string{wrong}, nil },
	}
	require.NoError(t, c.SetDefaults(t.Context(), ""))
	c.defaults.guess = &guess{address: wrong} // unconfirmed, because it is no interface's address
	n, err := Open(c)
	require.NoError(t, err)
	defer n.Abort()
	require.NoError(t, n.WaitHealthy(t.Context()))

	pilotedNode{n}.correctGuess([]string{listed})
	require.NoError(t, c.SetDefaults(t.Context(), ""))
	assert.Equal(t, listed, c.Advertise, "the corrected address")
}

// Otherwise a change in DNS would restart the only voter of a working cluster.
//
//fault:listed-guess-is-corrected
func TestListedGuessIsKept(t *testing.T) {
	own := porttest.Address(t)
	_, port, _ := net.SplitHostPort(own)
	c := Config{
		DataDir: t.TempDir(), Advertise: own,
		Voters: 3, Listen: ":" + port, ClusterKey: []byte(rand.Text()), HeartbeatTimeout: 200 * time.Millisecond,
		BootstrapWait: time.Millisecond, BootstrapExpect: 1,
		Discover: func(context.Context) ([]string, error) { return []string{own}, nil },
	}
	require.NoError(t, c.SetDefaults(t.Context(), ""))
	c.defaults.guess = &guess{address: own}
	n, err := Open(c)
	require.NoError(t, err)
	defer n.Abort()
	require.NoError(t, n.WaitHealthy(t.Context()))

	pilotedNode{n}.correctGuess([]string{net.JoinHostPort("127.0.0.2", port)})
	require.NoError(t, c.SetDefaults(t.Context(), ""))
	require.Equal(t, own, c.Advertise)
}
