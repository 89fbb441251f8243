package rpc

import (
	"context"
	"crypto/x509"
	"errors"
	"net"

	"google.golang.org/grpc/credentials"

	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// portCredentials expose a connection's TLS state to its calls. The port has already completed the
// TLS handshake.
type portCredentials struct{ authorizer *access.Authorizer }

// ServerHandshake implements credentials.TransportCredentials.
func (p portCredentials) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	info := connInfo{conn: c}
	info.caller = p.authorizer.Caller("gRPC", c.RemoteAddr(), info)
	if counted := info.Usage(); counted != nil {
		return meteredConn{c, counted}, info, nil
	}
	return c, info, nil
}

// ClientHandshake implements credentials.TransportCredentials.
func (portCredentials) ClientHandshake(context.Context, string, net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errors.New("rpc: these credentials are for servers")
}

// Info implements credentials.TransportCredentials.
func (portCredentials) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "port"}
}

// Clone implements credentials.TransportCredentials.
func (p portCredentials) Clone() credentials.TransportCredentials { return p }

// OverrideServerName implements credentials.TransportCredentials.
func (portCredentials) OverrideServerName(string) error { return nil }

// A connInfo exposes a connection's TLS state to access.Authorizer.Caller.
type connInfo struct {
	conn   net.Conn
	caller *access.Caller
}

// Caller returns the connection's client, so that not every call has to parse its address and its
// certificate. A Caller follows changes of the policy.
func (i connInfo) Caller() *access.Caller { return i.caller }

// AuthType implements credentials.AuthInfo.
func (connInfo) AuthType() string { return "port" }

// Close closes the connection: see package calls.
func (i connInfo) Close() error { return i.conn.Close() }

// Secure reports whether the connection is encrypted.
func (i connInfo) Secure() bool {
	c, ok := i.conn.(interface{ Secure() bool })
	return ok && c.Secure()
}

// Usage returns the connection's share of its client's quotas, or nil if it did not come through a
// port.
func (i connInfo) Usage() *usage.Conn {
	if c, ok := i.conn.(interface{ Usage() *usage.Conn }); ok {
		return c.Usage()
	}
	return nil
}

// PeerCertificate returns the client's verified certificate, or nil.
func (i connInfo) PeerCertificate() *x509.Certificate {
	if c, ok := i.conn.(interface{ PeerCertificate() *x509.Certificate }); ok {
		return c.PeerCertificate()
	}
	return nil
}

// A meteredConn charges for the requests that gRPC has read only in part.
type meteredConn struct {
	net.Conn
	usage *usage.Conn
}

// Read implements net.Conn. Beyond the quota it fails, and gRPC closes the connection.
func (c meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if excess := c.usage.Received(n, wire.FrameSizeMax); excess != nil {
		return 0, excess
	}
	return n, err
}
