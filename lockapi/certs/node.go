package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/internal/expiry"
	"github.com/lockd-io/lockd/internal/pki"
)

// checkNode returns an error if peers or clients would reject this node's certificate.
func (m *material) checkNode(id, host string) error {
	own, now := m.own[0], time.Now()
	switch {
	case now.After(own.NotAfter):
		return fmt.Errorf("it has expired (at %s): issue a new one", stamp(own.NotAfter))
	case now.Before(own.NotBefore):
		return fmt.Errorf("it is not valid before %s, and this host's clock says %s", stamp(own.NotBefore), stamp(now))
	}
	if err := pki.CheckNode(own, id); err != nil {
		return err
	}
	for _, use := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		chains, err := m.verify(m.own, use)
		m.verified, m.until = expiry.Longest(chains)
		switch {
		case errors.As(err, new(x509.UnknownAuthorityError)):
			return errors.New("it was not signed by any CA in the CA file")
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

// Expiring returns a warning if the process's certificate or CA has expired or expires soon, and
// "" otherwise. Soon means within 30 days and within the last third of its lifetime, since
// short-lived certificates are renewed automatically. step increases with urgency.
func (c *Credentials) Expiring(now time.Time) (text string, step int) {
	if c == nil {
		return "", 0
	}
	m := c.current()
	if m.verified == nil {
		w := expiry.OfClient(m.own, m.trusted, now)
		return w.Text, w.Step
	}
	w := expiry.Of(m.verified, now).Warning("this node", now)
	if !now.Before(m.until) {
		w.Text += ": clients and nodes refuse it"
	}
	return w.Text, w.Step
}
