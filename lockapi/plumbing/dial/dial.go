// Package dial has what a cluster's two Go clients share when they connect: lockapi/remote for
// sessions, and lockapi/plumbing/operator for operators.
package dial

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/internal/rawtcp"
	"github.com/lockd-io/lockd/internal/setting"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// authTokenSizeMax is below the node's limit on request headers.
const authTokenSizeMax = 4096

var (
	// ErrClear prevents an eavesdropper from stealing the auth token.
	ErrClear = errors.New("refusing to send the auth token over an unencrypted connection: " +
		"use TLS, or a node on this host")
	// ErrSilent means that a node did not respond in time.
	ErrSilent = errors.New("no response")
)

// A Func connects to HOST:PORT.
type Func = func(ctx context.Context, address string) (net.Conn, error)

// TCP is the default Func.
func TCP(ctx context.Context, address string) (net.Conn, error) {
	var d net.Dialer
	c, err := d.DialContext(ctx, "tcp", address)
	return rawtcp.Wrap(c), err
}

// Loopback connects to an address that will get an auth token without TLS. The error is ErrClear if
// the address leads to another host.
func Loopback(ctx context.Context, connect Func, address string) (net.Conn, error) {
	c, err := connect(ctx, address)
	if err != nil {
		return nil, err
	}
	if to, ok := c.RemoteAddr().(*net.TCPAddr); ok && !to.IP.IsLoopback() {
		_ = c.Close()
		return nil, ErrClear
	}
	return c, nil
}

// ReadAuthToken returns the auth token in a file, or "" if file is "". Call it for each connection,
// so that the auth token can be rotated.
func ReadAuthToken(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	text, err := setting.ReadSecret("the auth token file", file)
	if err != nil {
		return "", err
	}
	authToken := bytes.TrimSpace(text)
	if len(authToken) == 0 || len(authToken) > authTokenSizeMax ||
		bytes.ContainsFunc(authToken, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf("%s contains no auth token: expected one word of at most %d letters and digits",
			file, authTokenSizeMax)
	}
	return string(authToken), nil
}

// Addresses returns where to dial an endpoint that has resolved to these IP:PORTs. Several nodes
// may share a name, and each must be dialed in case another is down. With fewer than two, it
// returns the endpoint itself, which users recognize, and leaves any error to the dial.
func Addresses(endpoint string, resolved []string) []string {
	if len(resolved) < 2 {
		return []string{endpoint}
	}
	return slices.Compact(slices.Sorted(slices.Values(resolved)))
}

// Cause returns the useful part of a connection error, without the address and operation. It
// returns nil if err has no such part.
func Cause(err error) error {
	var errno syscall.Errno
	var op *net.OpError
	var problem *pki.Problem
	var overload *backend.OverloadError
	switch {
	case errors.As(err, &problem):
		return problem
	case errors.As(err, &overload):
		return overload
	case errors.As(err, &errno):
		return errno
	case errors.As(err, &op):
		return op.Err
	case errors.Is(err, context.DeadlineExceeded):
		return ErrSilent
	}
	return nil
}
