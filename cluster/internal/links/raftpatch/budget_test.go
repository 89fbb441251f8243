package raftpatch

import (
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport"
)

// exchange sends a request over a link with the given rate, to a member that responds to
// heartbeats. It returns the error of waiting for the response, as Raft would.
func exchange(layer *streamLayer, size, bytesPerSecond int) error {
	here, there := net.Pipe()
	s := layer.add(&transport.Conn{Conn: here, Peer: transport.Identity{ID: "b"}})
	defer s.Close()
	arrival := time.Now().Add(time.Duration(size) * time.Second / time.Duration(bytesPerSecond))
	go func() {
		_, _ = there.Read(make([]byte, size)) // into the kernel's buffer
		for ; time.Now().Before(arrival); time.Sleep(min(time.Until(arrival), layer.Timeout/10)) {
			layer.update(s.peer, func(c *followerState) { c.contact = time.Now() })
		}
		_, _ = there.Write([]byte("!"))
	}()
	defer func() { time.Sleep(time.Until(arrival)) }()
	if err := s.SetDeadline(time.Now().Add(layer.Timeout)); err != nil {
		return err
	}
	if _, err := s.Write(make([]byte, size)); err != nil {
		return err
	}
	_, err := s.Read(make([]byte, 1))
	return err
}

func TestBudgetFollowsTheLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const thin, fast = 20 << 10, 100 << 20
		layer := newStreamLayer(Options{Timeout: 2 * time.Second, Lost: func(raft.ServerID) {}})
		defer layer.Close()
		budget := func() int { return layer.follower(testAddress("b").Server()).budget() }

		require.ErrorIs(t, exchange(layer, 100, 10), os.ErrDeadlineExceeded)
		assert.Equal(t, budgetMax, budget(), "after a small request has timed out")
		for range 3 {
			require.ErrorIs(t, exchange(layer, budget(), thin), os.ErrDeadlineExceeded)
		}
		require.NoError(t, exchange(layer, budget(), thin))
		require.NoError(t, exchange(layer, api.EntrySizeMax, thin), "the largest entry")
		assert.Equal(t, budgetMin, budget())
		for range 5 {
			require.NoError(t, exchange(layer, budget(), fast))
		}
		assert.Equal(t, budgetMax, budget(), "after the link has recovered")
	})
}
