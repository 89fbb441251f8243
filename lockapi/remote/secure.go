package remote

import (
	"context"
	"net"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/lockd-io/lockd/lockapi/certs"
)

// security returns the transport credentials for endpoint. The node's certificate must name the
// endpoint's host, even if that host has several addresses.
func (b *Backend) security(endpoint string, failed *atomic.Pointer[error]) credentials.TransportCredentials {
	if b.options.credentials == nil {
		return insecure.NewCredentials()
	}
	host, _, _ := net.SplitHostPort(endpoint)
	return &secured{credentials.NewTLS(b.options.credentials.Call(host)), failed}
}

// secured wraps TLS credentials to capture the handshake error, which gRPC would flatten to a
// string.
type secured struct {
	credentials.TransportCredentials
	failed *atomic.Pointer[error]
}

// ClientHandshake implements credentials.TransportCredentials.
func (s *secured) ClientHandshake(
	ctx context.Context, authority string, c net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	over, info, err := s.TransportCredentials.ClientHandshake(ctx, authority, c)
	if err != nil && ctx.Err() == nil {
		err = certs.Explain(err)
		s.failed.Store(&err)
	}
	return over, info, err
}

// Clone implements credentials.TransportCredentials.
func (s *secured) Clone() credentials.TransportCredentials {
	return &secured{s.TransportCredentials.Clone(), s.failed}
}
