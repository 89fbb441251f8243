package transport

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

// A connection that has ended leaves nothing behind that could evict another.
func TestEndedConnectionsAreNotPending(t *testing.T) {
	withPipePort(t, Options{pendingMax: 1}, func(t *testing.T, p *Port, l *pipeListener) {
		for _, first := range []string{"\x00", "*", nodeMagic} { // no client reads its refusal
			_, _ = io.WriteString(l.dial(), first)
			time.Sleep(2 * lingerTimeout)
		}
		synctest.Wait()
		if got := p.Stats(); got != (Stats{Accepted: 3, Unknown: 1, Refused: 2}) || len(p.pending.perAddress) > 0 {
			t.Errorf("%+v, pending: %v", got, p.pending.perAddress)
		}
	})
}

// Each outage is logged, and its pauses grow from the shortest one.
func TestAcceptBacksOffPerOutage(t *testing.T) {
	var log kit.LogBuffer
	logger := slog.New(slog.NewTextHandler(&log, nil))
	withPipePort(t, Options{Logger: logger}, func(t *testing.T, _ *Port, l *pipeListener) {
		for range 2 {
			began := time.Now()
			for range 6 {
				l.failures <- errors.New("outage")
			}
			_ = l.dial().Close()
			if d := time.Since(began); d < 12*acceptPauseMin || d > acceptPauseMax {
				t.Errorf("paused for %v", d)
			}
		}
	})
	require.Equal(t, 2, strings.Count(log.String(), "outage"), log.String())
}

type panickingConn struct{ net.Conn }

func (panickingConn) Read([]byte) (int, error) { panic("a bug") }

func TestPanicClosesOnlyItsConnection(t *testing.T) {
	withPipePort(t, Options{}, func(t *testing.T, p *Port, l *pipeListener) {
		client, server := net.Pipe()
		l.incoming <- panickingConn{server}
		synctest.Wait()
		require.Zero(t, timeUntilClosed(client), "the panic was not contained")
		require.EqualValues(t, 1, p.Stats().Panics, "the panic was not contained")
	})
}

// A peer that has sent its TLS hello outlives a silent newer connection, but not the timeout.
func TestStalledTLSHandshakes(t *testing.T) {
	var log kit.LogBuffer
	own := nodeCredentials(t, newCA(t), "a")
	o := Options{Credentials: own, pendingMax: 2, slots: 1, Logger: slog.New(slog.NewTextHandler(&log, nil))}
	withPipePort(t, o, func(t *testing.T, p *Port, l *pipeListener) {
		for _, config := range []*tls.Config{own.CallNode(), own.CallNode(), own.Call("127.0.0.1")} {
			stalled, silent := l.dial(), l.dial()
			synctest.Wait()
			require.ErrorIs(t, tls.Client(&onlyWrites{stalled}, config).Handshake(), io.EOF)
			synctest.Wait()
			l.dial()
			require.Zero(t, timeUntilClosed(silent), "the silent connection was not evicted")
			time.Sleep(SniffTimeout)
			synctest.Wait()
			require.Zero(t, timeUntilClosed(stalled), "the handshake has no timeout")
		}
		require.EqualValues(t, 3, p.Stats().Refused, "failed handshakes are not counted")
	})
	require.Equal(t, 1, strings.Count(log.String(), "refused a node"), log.String())
}

// A node that stops closes its connections at any moment, which says nothing about its key.
func TestAbandonedTLSHandshakeIsNoWarning(t *testing.T) {
	var log kit.LogBuffer
	own := nodeCredentials(t, newCA(t), "a")
	o := Options{Credentials: own, Logger: slog.New(slog.NewTextHandler(&log, nil))}
	withPipePort(t, o, func(t *testing.T, _ *Port, l *pipeListener) {
		conn := l.dial()
		require.ErrorIs(t, tls.Client(&onlyWrites{conn}, own.CallNode()).Handshake(), io.EOF)
		go func() { _, _ = io.Copy(io.Discard, conn) }() // until it is closed
		synctest.Wait()
		require.NoError(t, conn.Close())
		synctest.Wait()
	})
	require.Empty(t, log.String(), "want no log")
}

func TestClosedPortAcceptsNothing(t *testing.T) {
	withPipePort(t, Options{}, func(t *testing.T, p *Port, _ *pipeListener) {
		require.NoError(t, p.Close())
		_, err := p.Listener(Protocol{Name: "toy", Prefixes: []string{"TOY "}}).Accept()
		require.ErrorIs(t, err, net.ErrClosed)
		client, server := net.Pipe() // accepted just before Close
		require.False(t, p.addPending(p.newConn(server)), "a connection stays open")
		require.Zero(t, timeUntilClosed(client), "a connection stays open")
	})
}

func TestTakenPort(t *testing.T) {
	taken := openPort(t, Options{}).Addr().(*net.TCPAddr)
	_, err := Listen(taken.String(), Options{})
	require.ErrorContains(t, err, "listen on another port")
}
