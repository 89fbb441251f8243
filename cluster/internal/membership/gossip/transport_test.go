package gossip

import (
	"context"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"
)

// pipeTransport returns a transport, and the other ends of the streams that it opens.
func pipeTransport(t *testing.T) (*streamTransport, <-chan net.Conn) {
	accepted := make(chan net.Conn, 2*nodesMax)
	transport := newTransport(func(context.Context, string) (net.Conn, error) {
		here, there := net.Pipe()
		accepted <- there
		return here, nil
	})
	t.Cleanup(func() { _ = transport.Shutdown() })
	return transport, accepted
}

// No peer reads. Virtual time would advance if a call had to wait.
func TestSendingNeverBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		transport, accepted := pipeTransport(t)
		start := time.Now()
		for peer := range 2 * nodesMax {
			for range 2 * queueSize {
				_, err := transport.WriteToAddress(ping, memberlist.Address{Name: fmt.Sprint("a:", peer)})
				require.NoError(t, err)
			}
		}
		synctest.Wait()
		require.Zero(t, time.Since(start))
		require.Len(t, accepted, nodesMax)
	})
}

func TestIncomingStreamsAreBounded(t *testing.T) {
	for carries, limit := range map[byte]int{carriesPackets: nodesMax, carriesExchange: exchangesMax, '?': 0} {
		synctest.Test(t, func(t *testing.T) {
			g, _ := new(network).start(t, "a:1")
			for range 2 { // silent streams end, and free their slots
				ended := make(chan error, limit+1)
				for range limit + 1 {
					here, there := net.Pipe()
					go func() { ended <- g.Serve(there) }()
					_, err := here.Write([]byte{carries})
					require.NoError(t, err)
				}
				synctest.Wait()
				require.Len(t, ended, 1)
				require.ErrorIs(t, <-ended, errRefused)
				time.Sleep(2 * idleTimeout)
			}
		})
	}
}

func TestRefusedPacketEndsItsStream(t *testing.T) {
	transport, _ := pipeTransport(t)
	here, there := net.Pipe()
	go func() { _, _ = here.Write([]byte{carriesPackets, 1, 0, typeCompressed}) }()
	require.ErrorIs(t, transport.serve(there), errRefused)
}

// Each packet renews the deadlines at both ends.
func TestStreamInUseStaysOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sender, accepted := pipeTransport(t)
		receiver, _ := pipeTransport(t)
		go func() { _ = receiver.serve(<-accepted) }()
		for range 5 {
			_, err := sender.WriteToAddress(ping, memberlist.Address{Name: "a:1"})
			require.NoError(t, err)
			synctest.Wait()
			require.Empty(t, accepted, "a second stream")
			require.Equal(t, ping, (<-receiver.PacketCh()).Buf)
			time.Sleep(idleTimeout / 2)
		}
	})
}
