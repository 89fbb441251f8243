package transport

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/internal/phrase"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// secure performs the TLS handshake on c, whose first bytes are in c.unread, and switches c to the
// TLS connection. It returns the ALPN result, or "".
func (p *Port) secure(c *conn) (alpn string, err error) {
	if hasHungUp(c.socket) {
		return "", errAbandoned
	}
	gated := &gatedConn{
		replay: replay{Conn: c.socket, unread: c.unread}, conn: c, deadline: time.Now().Add(p.options.sniffTimeout),
	}
	defer gated.leave()                   // after a panic
	_ = gated.SetDeadline(gated.deadline) // fails only if the handshake does too
	inner := tls.Server(gated, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if err := gated.begin(hello); err != nil {
			return nil, err
		}
		return p.options.Credentials.Accept(hello), nil
	}})
	err = inner.Handshake()
	if errors.Is(err, errAbandoned) {
		return "", err
	}
	node := c.claimsNode.Load()
	if err != nil && !node {
		p.recordExpired(c, err) // verifies a chain, so it needs the slot too
	}
	if err = cmp.Or(err, gated.flush()); err != nil {
		p.logFailedHandshake(c, node, err)
		c.unread = nil
		if !errors.Is(err, os.ErrDeadlineExceeded) && c.SetDeadline(time.Now().Add(lingerTimeout)) == nil {
			linger(c) // let the peer read the alert
		}
		return "", err
	}
	_ = gated.SetDeadline(time.Time{})
	c.Conn, c.unread = inner, nil
	state := inner.ConnectionState()
	p.recordAccepted(c, state.VerifiedChains)
	return state.NegotiatedProtocol, nil
}

// hasUnsharedKey reports whether no other process can have credentials for this port.
func (p *Port) hasUnsharedKey() bool {
	return pki.IsFromUnsharedKey(p.options.Credentials.Certificate().Leaf)
}

// plaintextRefusal returns what a connection without TLS gets. It advises TLS only if that helps.
func (p *Port) plaintextRefusal(protocol Protocol) string {
	const text = "lockd: " + pki.AloneRefusal
	if !p.hasUnsharedKey() {
		return protocol.PlaintextRefusal
	}
	switch protocol.Name {
	case GRPC.Name:
		return text
	case HTTP.Name:
		return httpResponse("403 Forbidden", "forbidden", text)
	case RESP.Name:
		return "-ERR " + text + "\r\n"
	}
	return protocol.PlaintextRefusal
}

// logFailedHandshake logs why a peer was rejected, since the peer itself often learns less. Most
// client failures are logged at debug level, because they might be port scans. So is a connection
// that either side has closed, as it does when it stops: a peer that rejects this node sends an
// alert.
func (p *Port) logFailedHandshake(c *conn, node bool, err error) {
	logger := p.options.Logger
	if errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, syscall.ECONNRESET) {
		logger.Debug("a connection was closed during its TLS handshake", "peer", c.RemoteAddr(), "error", err)
		return
	}
	err = p.options.Credentials.Explain(err)
	switch {
	case node:
		if isWarningDue(&p.lastNodeWarning) {
			logger.Warn("refused a node: TLS handshake failed", "peer", c.RemoteAddr(), "error", err)
		}
	case p.hasUnsharedKey() && p.hasOtherKey(err):
		if isWarningDue(&p.lastClientWarning) {
			logger.Warn("refused a client: "+phrase.IsAlone+": set Key in its fleet.Config", "peer", c.RemoteAddr())
		}
	case p.hasOtherKey(err) && isWarningDue(&p.lastClientWarning):
		logger.Warn("refused a client that does not share this node's fleet key: "+
			`if its files are from a retired key, issue new ones with "lockd cert client"`,
			"peer", c.RemoteAddr(), "error", err)
	default:
		logger.Debug("refused a client: TLS handshake failed", "peer", c.RemoteAddr(), "error", err)
	}
}

// hasOtherKey reports whether this node has a fleet's key, and a handshake failed because one side
// does not trust the other's CA. OpenSSL does not encrypt that alert, which becomes a bad record.
func (p *Port) hasOtherKey(err error) bool {
	return pki.IsFromFleet(p.options.Credentials.Certificate().Leaf) &&
		(errors.Is(err, certs.ErrFleetKey) || strings.Contains(err.Error(), "tls: bad record MAC"))
}

// isWarningDue reports whether handshakeWarningInterval has passed since last, and then updates it.
func isWarningDue(last *atomic.Int64) bool {
	now, before := time.Now().UnixNano(), last.Load()
	return now-before > int64(handshakeWarningInterval) && last.CompareAndSwap(before, now)
}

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
