package remote

import (
	"context"
	"errors"
	"fmt"
	"net"

	"google.golang.org/grpc/credentials"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
)

// A bearer sends an auth token with each call.
type bearer string

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (t bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(t)}, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials. checkClear enforces it
// instead, because loopback is exempt.
func (bearer) RequireTransportSecurity() bool { return false }

var _ credentials.PerRPCCredentials = bearer("")

// readAuthToken returns the auth token in AuthTokenFile, or "" if there is no file. It is read for
// each connection, so that it can be rotated.
func (o *Options) readAuthToken() (bearer, error) {
	authToken, err := dial.ReadAuthToken(o.AuthTokenFile)
	return bearer(authToken), err
}

// checkClear fails if the auth token would be sent unencrypted to another host.
func (o *Options) checkClear(to net.IP) error {
	if o.AuthTokenFile == "" || o.encrypted() || to == nil || to.IsLoopback() {
		return nil
	}
	return dial.ErrClear
}

// dialsMembers reports whether the backend may dial an address that a node has named. Without TLS,
// nothing shows who listens there before it has the auth token.
func (o *Options) dialsMembers() bool {
	//fault:auth-token-goes-to-members o.AuthTokenFile == "" -> true
	return !o.EndpointsOnly && (o.AuthTokenFile == "" || o.encrypted())
}

// encrypted reports whether connections use TLS.
func (o *Options) encrypted() bool { return o.TLS.Given() || o.Credentials != nil }

// checkAuthToken fails if the auth token cannot be read or could not be sent to an endpoint. Host
// names are checked later, once they are resolved.
func (o *Options) checkAuthToken(endpoints []string) error {
	_, err := o.readAuthToken()
	for _, e := range endpoints {
		host, _, _ := net.SplitHostPort(e)
		if why := o.checkClear(net.ParseIP(host)); why != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", e, why))
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %w", backend.ErrInvalid, err)
	}
	return nil
}
