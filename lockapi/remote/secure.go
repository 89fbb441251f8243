package remote

import (
	"context"
	"net"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/lockd-io/lockd/lockapi/certs"
)

// security returns the transport credentials for endpoint. Except in a fleet, the node's
// certificate must name the endpoint's host, even if that host has several addresses.
func (b *Backend) security(endpoint string, failed *atomic.Pointer[error]) credentials.TransportCredentials {
	if b.options.Credentials == nil {
		return insecure.NewCredentials()
	}
	host, _, _ := net.SplitHostPort(endpoint)
	return &secured{credentials.NewTLS(b.options.Credentials.Call(host)), b.options.Credentials, failed}
}

// secured wraps TLS credentials to capture the handshake error, which gRPC would flatten to a
// string.
type secured struct {
	credentials.TransportCredentials
	own    *certs.Credentials
	failed *atomic.Pointer[error]
}

// ClientHandshake implements credentials.TransportCredentials.
func (s *secured) ClientHandshake(
	ctx context.Context, authority string, c net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	over, info, err := s.TransportCredentials.ClientHandshake(ctx, authority, c)
	if err != nil && ctx.Err() == nil {
		err = s.own.Explain(err)
		s.failed.Store(&err)
	}
	return over, info, err
}

// Clone implements credentials.TransportCredentials.
func (s *secured) Clone() credentials.TransportCredentials {
	return &secured{s.TransportCredentials.Clone(), s.own, s.failed}
}
