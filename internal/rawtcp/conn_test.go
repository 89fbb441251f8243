package rawtcp

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	_ "github.com/lockd-io/lockd/test/kit/isolate"
)

func connect(t *testing.T) (near, far *net.TCPConn) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer l.Close()
	near, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	require.NoError(t, err)
	far, err = l.AcceptTCP()
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = near.Close(), far.Close() })
	return near, far
}

func TestResultsAreThoseOfPackageNet(t *testing.T) {
	reset := func(_ net.Conn, far *net.TCPConn) { _, _ = far.SetLinger(0), far.Close() }
	for situation, cause := range map[string]func(near net.Conn, far *net.TCPConn){
		"the peer has written": func(_ net.Conn, far *net.TCPConn) { _, _ = far.Write([]byte("ab")) },
		"the peer has closed":  func(_ net.Conn, far *net.TCPConn) { _ = far.Close() },
		"the peer has reset":   reset,
		"closed":               func(near net.Conn, _ *net.TCPConn) { _ = near.Close() },
		"past the deadline":    func(near net.Conn, _ *net.TCPConn) { _ = near.SetDeadline(time.Unix(1, 0)) },
	} {
		results := func(wrap func(net.Conn) net.Conn) (all []string) {
			socket, far := connect(t)
			near := wrap(socket)
			cause(near, far)
			addresses := strings.NewReplacer(near.LocalAddr().String(), "near", near.RemoteAddr().String(), "far")
			record := func(n int, err error) {
				all = append(all, addresses.Replace(fmt.Sprintf("%d %T %v", n, err, err)))
			}
			record(near.Read(nil))
			record(near.Read(make([]byte, 1)))
			record(near.Write([]byte("c")))
			return all
		}
		assert.Equal(t, results(func(c net.Conn) net.Conn { return c }), results(Wrap), situation)
	}
}

// The writes exceed the socket's buffers, so they must wait, and must not interleave.
func TestLargeWritesArriveWhole(t *testing.T) {
	near, far := connect(t)
	writer, first, second := Wrap(near), make([]byte, 8<<20), make([]byte, 8<<20)
	_, _ = rand.Read(first)
	_, _ = rand.Read(second)
	failures := make(chan error, 2)
	for _, b := range [][]byte{first, second} {
		go func() {
			_, err := writer.Write(b)
			failures <- err
		}()
	}
	got := make([]byte, len(first)+len(second))
	_, err := io.ReadFull(Wrap(far), got)
	require.NoError(t, err)
	require.NoError(t, <-failures)
	require.NoError(t, <-failures)
	assert.True(t, bytes.Contains(got, first) && bytes.Contains(got, second))
}

func TestTimedOutWriteCountsItsBytes(t *testing.T) {
	near, far := connect(t)
	writer := Wrap(near)
	go func() {
		_, _ = far.Read(make([]byte, 1))
		_ = writer.SetWriteDeadline(time.Unix(1, 0))
	}()
	written, err := writer.Write(make([]byte, 64<<20))
	require.ErrorContains(t, err, "i/o timeout")
	require.NoError(t, near.CloseWrite())
	rest, err := io.Copy(io.Discard, far)
	require.NoError(t, err)
	assert.EqualValues(t, written, 1+rest)
}
