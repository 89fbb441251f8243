package expiry

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/setting"
)

// Remedy is the advice for every client whose certificate is due.
const Remedy = "issue a new one and replace the client's files (lockd cert --help)"

// OfClient returns a client's warning about its own chain and the CAs that it trusts. Either may be
// empty. Only the last CA to expire counts, because a file can contain CAs that are no longer used.
func OfClient(own, trusted []*x509.Certificate, now time.Time) Warning {
	if len(trusted) > 0 {
		last := slices.MaxFunc(trusted, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		own = append(slices.Clip(own), last)
	}
	return Of(own, now).Warning("this client", now)
}

// Read returns the certificates in a PEM file. It ignores errors, which connecting reports, and
// leaves a pipe unread.
func Read(file string) (all []*x509.Certificate) {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	text, _ := setting.ReadText(file)
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, c)
		}
	}
	return all
}
