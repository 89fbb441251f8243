package memnet

import (
	"context"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const delay = time.Millisecond

// A pair is two hosts, and a connection that a has dialed.
type pair struct {
	*Network
	a, b     Host
	listener net.Listener
	atA, atB net.Conn
}

func withPair(t *testing.T, test func(*testing.T, pair)) {
	synctest.Test(t, func(t *testing.T) {
		n := New(delay)
		p := pair{Network: n, a: n.Host("192.0.2.1"), b: n.Host("192.0.2.2")}
		var err error
		p.listener, err = p.b.Listen("192.0.2.2:0")
		require.NoError(t, err)
		p.atA, err = p.a.Dial(t.Context(), p.listener.Addr().String())
		require.NoError(t, err)
		p.atB, err = p.listener.Accept()
		require.NoError(t, err)
		test(t, p)
	})
}

func write(t *testing.T, c net.Conn, text string) {
	t.Helper()
	_, err := io.WriteString(c, text)
	require.NoError(t, err)
}

func wantRead(t *testing.T, c net.Conn, want string, after time.Duration) {
	t.Helper()
	began, got := time.Now(), make([]byte, len(want))
	_, err := io.ReadFull(c, got)
	require.NoError(t, err)
	assert.Equal(t, want, string(got))
	assert.Equal(t, after, time.Since(began))
}

func TestDistanceOutlastsHeal(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		p.Separate(p.a, p.b, time.Second)
		p.Heal()
		write(t, p.atB, "a")
		wantRead(t, p.atA, "a", delay+time.Second)
		began := time.Now()
		_, err := p.a.Dial(t.Context(), p.listener.Addr().String())
		require.NoError(t, err)
		assert.Equal(t, 2*(delay+time.Second), time.Since(began))
	})
}

func TestDataPrecedesTheClose(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		write(t, p.atA, "ab")
		write(t, p.atA, "cd")
		require.NoError(t, p.atA.Close())
		wantRead(t, p.atB, "abc", delay)
		wantRead(t, p.atB, "d", 0)
		_, err := p.atB.Read(make([]byte, 1))
		assert.Equal(t, io.EOF, err)

		write(t, p.atB, "lost")
		_, err = io.WriteString(p.atB, "refused")
		assert.ErrorIs(t, err, syscall.EPIPE)
	})
}

func TestCutDelaysOneDirection(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		for range 2 {
			write(t, p.atA, "in flight")
			p.Cut(p.a, p.b)
			write(t, p.atB, "back")
			wantRead(t, p.atA, "back", delay)
			time.AfterFunc(time.Minute, p.Heal)
			wantRead(t, p.atB, "in flight", time.Minute)
		}
	})
}

func TestPowerFailureIsNoticedByAWrite(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		p.PowerOff(p.b)
		require.NoError(t, p.atB.Close())
		p.Heal()
		began := time.Now()
		time.AfterFunc(time.Second, func() { _, _ = io.WriteString(p.atA, "hello") })
		_, err := p.atA.Read(make([]byte, 1))
		assert.Equal(t, io.EOF, err)
		assert.Equal(t, time.Second+2*delay, time.Since(began))
	})
}

func TestNewDeadlineEndsARead(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		time.AfterFunc(time.Second, func() { _ = p.atA.SetDeadline(time.Now().Add(time.Second)) })
		_, err := p.atA.Read(make([]byte, 1))
		assert.ErrorIs(t, err, os.ErrDeadlineExceeded)
		_, err = io.WriteString(p.atA, "late")
		assert.ErrorIs(t, err, os.ErrDeadlineExceeded)
	})
}

func TestOnlyAReachableHostRefuses(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		address := p.listener.Addr().String()
		_, err := p.b.Listen(address)
		assert.ErrorIs(t, err, syscall.EADDRINUSE)
		require.NoError(t, p.listener.Close())
		_, err = p.a.Dial(t.Context(), address)
		assert.ErrorIs(t, err, syscall.ECONNREFUSED)

		p.Cut(p.b, p.a)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err = p.a.Dial(ctx, address)
		assert.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

func TestLargePacketBlocksItsConnection(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		p.DropLarge(p.a, p.b, 3)
		write(t, p.atA, "abc")
		wantRead(t, p.atB, "abc", delay)
		write(t, p.atA, "defg")
		time.Sleep(time.Second)
		write(t, p.atA, "h")
		write(t, p.atB, "back")
		wantRead(t, p.atA, "back", delay)
		time.AfterFunc(time.Minute, p.Heal)
		wantRead(t, p.atB, "defgh", time.Minute)
	})
}

func TestThrottle(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		p.Throttle(p.a, p.b, 2)
		write(t, p.atA, "abcd")
		write(t, p.atA, "ef")
		write(t, p.atA, "ghijkl")
		wantRead(t, p.atB, "abcdef", 3*time.Second)
		p.Heal()
		wantRead(t, p.atB, "ghijkl", 0)
	})
}

func TestDroppedDialsSpareOpenConnections(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		p.DropDials(p.a, p.b)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := p.a.Dial(ctx, p.listener.Addr().String())
		require.ErrorIs(t, err, context.DeadlineExceeded)
		write(t, p.atA, "ab")
		wantRead(t, p.atB, "ab", delay)
	})
}
