package remote

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"

	"google.golang.org/grpc/credentials"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// errClear: whoever reads the network could use the token.
var errClear = errors.New("the token is not sent, because the connection is not encrypted: use TLS, or a node on this machine")

// tokenSizeMax is less than what a node accepts as the headers of a call.
const tokenSizeMax = 4096

// A bearer sends a token with each call.
type bearer string

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (t bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(t)}, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials. checkClear does it, since loopback needs none.
func (bearer) RequireTransportSecurity() bool { return false }

var _ credentials.PerRPCCredentials = bearer("")

// readToken returns the token in the file; "" without a file. It is read for each connection, so that it can be replaced.
func (o *Options) readToken() (bearer, error) {
	if o.TokenFile == "" {
		return "", nil
	}
	text, err := os.ReadFile(o.TokenFile)
	if err != nil {
		return "", err
	}
	token := bytes.TrimSpace(text)
	if len(token) == 0 || len(token) > tokenSizeMax || bytes.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf("%s has no token: one word of at most %d letters and digits is expected", o.TokenFile, tokenSizeMax)
	}
	return bearer(token), nil
}

// checkClear returns an error if the token would be sent unencrypted to another machine.
func (o *Options) checkClear(to net.IP) error {
	if o.TokenFile == "" || o.encrypted() || to == nil || to.IsLoopback() {
		return nil
	}
	return errClear
}

// encrypted tells whether connections use TLS.
func (o *Options) encrypted() bool { return o.TLS.Given() }

// checkToken returns an error if the token cannot be read, or could not be sent to an endpoint. Names are checked when
// they are known.
func (o *Options) checkToken(endpoints []string) error {
	_, err := o.readToken()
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
