package transport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"time"

	"github.com/lockd-io/lockd/internal/expiry"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// ClientCertificates returns the certificates that clients of any protocol have used recently,
// including those that were rejected because they have expired.
func (p *Port) ClientCertificates() []admin.ClientCertificate { return p.certificates.List() }

// recordAccepted records a client's certificate. It ignores nodes, which report their own.
func (p *Port) recordAccepted(c *conn, verified [][]*x509.Certificate) {
	chain, _ := expiry.Longest(verified)
	if chain == nil {
		return
	}
	if _, err := pki.NodeID(chain[0]); err != nil {
		p.certificates.Accepted(&c.certificate, c.host(), chain)
	}
}

// recordExpired records and logs a client's failed handshake if an expiry is the only reason. Any
// host can send an expired certificate with any name, so it must verify at an earlier time.
func (p *Port) recordExpired(c *conn, err error) {
	failed, is := errors.AsType[*tls.CertificateVerificationError](err)
	if !is || len(failed.UnverifiedCertificates) == 0 {
		return
	}
	leaf, now := failed.UnverifiedCertificates[0], time.Now()
	options := x509.VerifyOptions{
		Roots: p.options.Credentials.Accept(new(tls.ClientHelloInfo)).ClientCAs, Intermediates: x509.NewCertPool(),
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}, CurrentTime: leaf.NotAfter,
	}
	//fault:expired-ca-goes-unreported false
	if now.Before(leaf.NotAfter) { // a CA might have expired
		options.CurrentTime = leaf.NotBefore
	}
	for _, intermediate := range failed.UnverifiedCertificates[1:] {
		options.Intermediates.AddCert(intermediate)
	}
	verified, err := leaf.Verify(options)
	chain, until := expiry.Longest(verified)
	if err != nil || now.Before(until) {
		return
	}
	if problem := p.certificates.Rejected(c.host(), chain); problem != "" {
		p.options.Logger.Warn("refused a client: "+problem, "peer", c.RemoteAddr())
	}
}

// host returns the peer's IP address. Unlike c.address, it separates the hosts of an IPv6 network.
func (c *conn) host() string {
	if tcp, is := c.socket.RemoteAddr().(*net.TCPAddr); is {
		return tcp.IP.String()
	}
	return c.address
}
