package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"
)

// nodeRole begins the URI that makes a certificate that of a node. Its id follows.
const nodeRole = "lockd:node:"

// NodeID returns the id of the node that a certificate is for. The error says that it is not for a
// node.
func NodeID(c *x509.Certificate) (string, error) {
	for _, uri := range c.URIs {
		if id, ok := strings.CutPrefix(uri.String(), nodeRole); ok && id != "" {
			return id, nil
		}
	}
	return "", fmt.Errorf("the certificate of %s is not for a node: it has no URI %sID", nameOf(c), nodeRole)
}

// CheckNode returns an error if the certificate is not for the node with this id.
func CheckNode(c *x509.Certificate, id string) error {
	named, err := NodeID(c)
	if err == nil && named != id {
		err = fmt.Errorf("the certificate is for node %s, not for node %s", named, id)
	}
	return err
}

// checkNode says what would keep others from accepting this node's own certificate.
func (m *material) checkNode(id, host string) error {
	chain := make([]*x509.Certificate, len(m.pair.Certificate))
	for i, der := range m.pair.Certificate {
		var err error
		if chain[i], err = x509.ParseCertificate(der); err != nil {
			return err
		}
	}
	own, now := chain[0], time.Now()
	switch {
	case now.After(own.NotAfter):
		return fmt.Errorf("it has expired, at %s: issue a new one", stamp(own.NotAfter))
	case now.Before(own.NotBefore):
		return fmt.Errorf("it is not valid before %s, and the clock of this machine says %s", stamp(own.NotBefore), stamp(now))
	}
	if err := CheckNode(own, id); err != nil {
		return err
	}
	for _, use := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		var err error
		m.until, err = m.verify(chain, use)
		switch {
		case errors.As(err, new(x509.UnknownAuthorityError)):
			return errors.New("it was not signed by an authority in the CA file")
		case err != nil:
			return fmt.Errorf("%w (a node's certificate needs the extended key usages serverAuth and clientAuth)", err)
		}
	}
	if err := own.VerifyHostname(host); host != "" && err != nil {
		return fmt.Errorf("clients that connect to %s would refuse it: %w", host, err)
	}
	return nil
}

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

// nameOf is how people call the owner of a certificate.
func nameOf(c *x509.Certificate) string {
	if c.Subject.CommonName != "" {
		return c.Subject.CommonName
	}
	return c.Subject.String()
}

const day = 24 * time.Hour

// expirySteps are the times before the end of a certificate at which somebody should hear of it.
var expirySteps = [...]time.Duration{30 * day, 7 * day, day, 0}

// Expiring says that the certificate of a node, or one that vouches for it, ends soon or has ended; "" if neither is so, or there is none. Soon is 30
// days, and at most a third of its life, since those who issue certificates for a day renew them by themselves. The step is greater the more urgent it is.
func (c *Credentials) Expiring(now time.Time) (text string, step int) {
	if c == nil || c.Until().IsZero() {
		return "", 0
	}
	until, left := c.Until(), c.Until().Sub(now)
	if left > until.Sub(c.Certificate().Leaf.NotBefore)/3 {
		return "", 0
	}
	for _, s := range expirySteps {
		if left <= s {
			step++
		}
	}
	switch {
	case step == 0:
		return "", 0
	case left <= 0:
		return fmt.Sprintf("the certificate, or one that vouches for it, has expired, at %s: clients and nodes refuse this one", stamp(until)), step
	default:
		return fmt.Sprintf("the certificate, or one that vouches for it, expires at %s", stamp(until)), step
	}
}
