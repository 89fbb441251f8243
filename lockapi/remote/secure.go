package remote

import (
	"crypto/tls"
	"net"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/lockd-io/lockd/lockapi/internal/grpctls"
)

// security returns the transport credentials for endpoint. Except in a fleet, the node's
// certificate must name the endpoint's host, even if that host has several addresses.
func (b *Backend) security(endpoint string, failed *atomic.Pointer[error]) credentials.TransportCredentials {
	if b.options.Credentials == nil {
		return insecure.NewCredentials()
	}
	host, _, _ := net.SplitHostPort(endpoint)
	return grpctls.New(b.options.Credentials, grpctls.Options{Host: host, MinVersion: tls.VersionTLS13, Failed: failed})
}
