package rpc

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// A securedListener accepts connections like a TLS port.
type securedListener struct {
	net.Listener
	certificate *x509.Certificate
}

func (l securedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return securedConn{c, l.certificate}, err
}

type securedConn struct {
	net.Conn
	certificate *x509.Certificate
}

func (securedConn) Secure() bool                         { return true }
func (c securedConn) PeerCertificate() *x509.Certificate { return c.certificate }

// TestCertificates: on an encrypted connection, without a policy, a client may do everything with a
// certificate, and nothing without.
func TestCertificates(t *testing.T) {
	for _, c := range []struct {
		certificate *x509.Certificate
		want        error
	}{{nil, lockapi.ErrForbidden}, {&x509.Certificate{Subject: pkix.Name{CommonName: "app"}}, nil}} {
		s := newServer(t, newMachine(), service.Options{})
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		served := make(chan error, 1)
		go func() { served <- s.Serve(securedListener{l, c.certificate}) }()
		conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
		require.NoError(t, err)
		_, err = lockdv1.NewLockdClient(conn).Inspect(t.Context(), &lockdv1.InspectRequest{Name: "x"})
		if err = wire.ErrorOf(err); c.want == nil && err != nil || !errors.Is(err, c.want) {
			t.Errorf("with certificate %v: %v", c.certificate != nil, err)
		}
		_ = conn.Close()
		s.Close()
		assert.NoError(t, <-served)
	}
}
