package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"runtime"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/internal/pki"
)

// secure performs the TLS handshake on c, whose first bytes are in c.unread, and switches c to the
// TLS connection. It returns the ALPN result, or "".
func (p *Port) secure(c *conn) (alpn string, err error) {
	gate := &gatedConn{replay: replay{Conn: c.socket, unread: c.unread}, port: p}
	defer gate.leave()
	var node bool
	inner := tls.Server(gate, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		node = pki.IsNode(hello)
		if !node {
			gate.enter()
		}
		p.pending.renew(c)
		return p.options.Credentials.Accept(hello), nil
	}})
	ctx, cancel := context.WithTimeout(context.Background(), p.options.sniffTimeout)
	defer cancel()
	if err := inner.HandshakeContext(ctx); err != nil {
		if !node {
			p.recordExpired(c, err)
		}
		p.logFailedHandshake(c, node, err)
		c.unread = nil
		if ctx.Err() == nil && c.SetDeadline(time.Now().Add(lingerTimeout)) == nil {
			linger(c) // let the peer read the alert
		}
		return "", err
	}
	c.Conn, c.unread = inner, nil
	state := inner.ConnectionState()
	p.recordAccepted(c, state.VerifiedChains)
	return state.NegotiatedProtocol, nil
}

// logFailedHandshake logs why a peer was rejected, since the peer itself often learns less. Client
// failures are logged at debug level, because they might be port scans. So is a connection that
// either side has closed, as it does when it stops: a peer that rejects this node sends an alert.
func (p *Port) logFailedHandshake(c *conn, node bool, err error) {
	if errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, syscall.ECONNRESET) {
		p.options.Logger.Debug("a connection was closed during its TLS handshake", "peer", c.RemoteAddr(), "error", err)
		return
	}
	err = p.options.Credentials.Explain(err)
	if !node {
		p.options.Logger.Debug("refused a client: TLS handshake failed", "peer", c.RemoteAddr(), "error", err)
		return
	}
	if now := time.Now().UnixNano(); now-p.lastNodeWarning.Load() > int64(nodeWarningInterval) {
		p.lastNodeWarning.Store(now)
		p.options.Logger.Warn("refused a node: TLS handshake failed", "peer", c.RemoteAddr(), "error", err)
	}
}

// A gatedConn is the socket beneath TLS.
//
// A client handshake holds a slot in Port.handshakes while it computes the key exchange and
// signature. When a node fails, all its clients reconnect simultaneously, and their handshakes
// would otherwise starve Raft of CPU. The slot is released while waiting for the client, so slow
// clients cannot block other ones.
type gatedConn struct {
	replay
	port   *Port
	inside bool
}

func (g *gatedConn) Read(b []byte) (int, error) {
	g.leave()
	return g.replay.Read(b)
}

func (g *gatedConn) enter() {
	g.port.handshakes <- struct{}{}
	g.inside = true
}

func (g *gatedConn) leave() {
	if g.inside {
		g.inside = false
		<-g.port.handshakes
	}
}

// handshakesMax returns the limit on concurrently computing client handshakes.
func handshakesMax() int { return 2 * runtime.GOMAXPROCS(0) }

// Secure reports whether the connection is encrypted.
func (c *conn) Secure() bool {
	_, secure := certificateOf(c)
	return secure
}

// PeerCertificate returns the peer's verified certificate, or nil if it presented none or the
// connection is not encrypted.
func (c *conn) PeerCertificate() *x509.Certificate {
	cert, _ := certificateOf(c)
	return cert
}

func certificateOf(nc net.Conn) (cert *x509.Certificate, secure bool) {
	if c, accepted := nc.(*conn); accepted {
		nc = c.Conn
	}
	inner, secure := nc.(*tls.Conn)
	if secure {
		if all := inner.ConnectionState().PeerCertificates; len(all) > 0 {
			cert = all[0]
		}
	}
	return cert, secure
}

// checkCertificate returns an error if a TLS peer has no certificate for the node ID that it
// claims.
func checkCertificate(nc net.Conn, peer Identity) error {
	cert, secure := certificateOf(nc)
	switch {
	case !secure:
		return nil
	case cert == nil:
		return errors.New("it has no certificate")
	}
	return pki.CheckNode(cert, peer.ID)
}
