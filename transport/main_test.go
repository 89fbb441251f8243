package transport

import (
	"net"
	"testing"

	"github.com/lockd-io/lockd/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// pipeListener is a net.Listener in memory, for tests in a synctest bubble.
type pipeListener struct {
	incoming chan net.Conn
	failures chan error
	closed   chan struct{}
}

func newPipeListener() *pipeListener {
	return &pipeListener{incoming: make(chan net.Conn), failures: make(chan error), closed: make(chan struct{})}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case nc := <-l.incoming:
		return nc, nil
	case err := <-l.failures:
		return nil, err
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error   { close(l.closed); return nil }
func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipes", Net: "pipes"} }

// dial opens a connection and returns the client's end.
func (l *pipeListener) dial() net.Conn {
	client, server := net.Pipe()
	l.incoming <- server
	return client
}
