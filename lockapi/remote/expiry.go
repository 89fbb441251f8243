package remote

import (
	"context"
	"crypto/tls"

	"github.com/lockd-io/lockd/internal/expiry"
	"github.com/lockd-io/lockd/internal/wait"
)

// watchCertificate warns about the client's certificate until the backend is closed. The first
// check precedes its return, so that even the shortest program gets the warning.
func (b *Backend) watchCertificate() {
	b.work.Go(expiry.Watch(b.ctx, b.options.Credentials.Expiring, func(problem string) {
		if problem != "" {
			problem = "lockd: " + problem + ": " + expiry.Remedy
		}
		b.outages.SetWarning(problem)
	}))
	b.work.Go(b.presentRenewals)
}

// presentRenewals shows each new certificate to the link's node, on a brief second connection. The
// link can last for years, and the node would keep reporting the certificate that opened it.
func (b *Backend) presentRenewals() {
	var presented *tls.Certificate
	for wait.For(b.ctx, nil, expiry.Interval) {
		l, current := b.responsiveLink(), b.options.Credentials.Certificate()
		if l == nil || current == presented || current == l.identity.certificate {
			continue
		}
		ctx, cancel := context.WithTimeout(b.ctx, expiry.Interval)
		if _, err := b.statusAt(ctx, l.endpoint, l.address); err == nil {
			presented = current
		}
		cancel()
	}
}
