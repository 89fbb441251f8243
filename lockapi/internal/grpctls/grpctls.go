// Package grpctls provides TLS for gRPC clients whose certificate files can change.
package grpctls

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"syscall"

	"google.golang.org/grpc/credentials"

	"github.com/lockd-io/lockd/lockapi/certs"
)

// Options configures New.
type Options struct {
	// Host is what the server's certificate must name. By default, that is the dialed host.
	Host string
	// MinVersion is the oldest acceptable version of TLS.
	MinVersion uint16
	// Failed, if set, gets a handshake's error, which gRPC would flatten to a string.
	Failed *atomic.Pointer[error]
}

// New returns transport credentials that use the current version of own at every handshake.
func New(own *certs.Credentials, o Options) credentials.TransportCredentials {
	s := &secured{own: own, options: o}
	s.TransportCredentials = s.current()
	return s
}

type secured struct {
	credentials.TransportCredentials
	own     *certs.Credentials
	options Options
}

func (s *secured) current() credentials.TransportCredentials {
	config := s.own.Call(s.options.Host)
	config.MinVersion = s.options.MinVersion
	return credentials.NewTLS(config)
}

// ClientHandshake implements credentials.TransportCredentials.
func (s *secured) ClientHandshake(
	ctx context.Context, authority string, c net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	over, info, err := s.current().ClientHandshake(ctx, authority, c)
	if err == nil {
		return &conn{Conn: over}, info, nil
	}
	err = s.own.Explain(err)
	if s.options.Failed != nil && ctx.Err() == nil {
		s.options.Failed.Store(&err)
	}
	return nil, nil, err
}

// Clone implements credentials.TransportCredentials.
func (s *secured) Clone() credentials.TransportCredentials { return New(s.own, s.options) }

// A conn reports why the server has rejected the client's certificate. In TLS 1.3 that alert
// follows the handshake, so a write can fail with a mere "broken pipe" before the alert is read.
type conn struct {
	net.Conn
	accepted atomic.Bool // the server has sent data
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && !c.accepted.Load() {
		c.accepted.Store(true)
	}
	return n, err
}

func (c *conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if !c.accepted.Load() && (errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET)) {
		if _, alert := c.Conn.Read(make([]byte, 1)); errors.As(alert, new(*net.OpError)) {
			return n, alert
		}
	}
	return n, err
}
