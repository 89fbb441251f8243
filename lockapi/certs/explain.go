package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/internal/phrase"
	"github.com/lockd-io/lockd/internal/pki"
)

// ErrFleetKey is the cause of a connection's error if two sides do not share a Fleet's key and
// name.
var ErrFleetKey = errors.New("the fleet's key or name differs")

// errOtherFiles is not ErrFleetKey, whose remedy is to give a process the key.
var errOtherFiles = errors.New("this side's files are from a retired fleet key, or from another fleet")

// errAlone is not ErrFleetKey either, because no key would help.
var errAlone = errors.New(phrase.IsAlone)

// The alerts with which a peer rejects a certificate's issuer.
const (
	alertUnknownCA      = "tls: unknown certificate authority"
	alertBadCertificate = "tls: bad certificate"
)

// alertNoTLS is the alert of a node without TLS.
const alertNoTLS = "tls: protocol version not supported"

// alerts maps the peer's TLS alerts, which carry only a code, to advice.
var alerts = []struct{ alert, advice string }{
	{"tls: certificate required", "give this side a certificate and its key"},
	{alertUnknownCA, "the other side does not trust the CA of this side's certificate"},
	{"tls: expired certificate",
		"this side's certificate has expired, or is not valid yet by the clock of the other side: " +
			"issue a new one (lockd cert --help)"},
	{alertBadCertificate, "the other side refuses this side's certificate, and says why in its log"},
	{alertNoTLS, "the other side does not use TLS, or only an older version"},
}

func problem(cause error, advice string) error { return &pki.Problem{Err: cause, Advice: advice} }

// explain is Explain without a Fleet.
func explain(err error) error {
	var name x509.HostnameError
	var invalid x509.CertificateInvalidError
	switch {
	case err == nil, errors.As(err, new(*pki.Problem)):
		return err
	case pki.IsFromUnsharedKey(rejected(err)):
		return problem(errAlone, pki.AloneRemedy)
	case pki.IsFromFleet(rejected(err)):
		return problem(ErrFleetKey, "the other side uses a fleet key, and this side has none")
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return problem(err, "use the ca.pem of the CA that issued the other side's certificate")
	case errors.As(err, &name):
		return problem(err, "connect to a name that is in the certificate, or issue one for "+name.Host)
	case errors.As(err, &invalid):
		return problem(err, "issue a new certificate for the other side")
	case errors.As(err, new(tls.RecordHeaderError)):
		return problem(err, "the other side does not use TLS")
	}
	for _, a := range alerts {
		if strings.Contains(err.Error(), a.alert) {
			return problem(errors.New(a.alert), a.advice)
		}
	}
	return err
}

// Explain adds the remedy to err, from a connection that used c, if that is a known TLS
// misconfiguration, even if only its message survives, as in gRPC errors. It returns other errors
// unchanged. c may be nil.
func (c *Credentials) Explain(err error) error {
	peer := rejected(err)
	if c == nil || err == nil || errors.As(err, new(*pki.Problem)) || pki.IsFromUnsharedKey(peer) {
		return explain(err)
	}
	unknown := errors.As(err, new(x509.UnknownAuthorityError))
	if c.fleet == nil {
		otherKey := unknown && pki.IsFromFleet(peer) || strings.Contains(err.Error(), alertUnknownCA)
		if otherKey && c.files != nil && slices.ContainsFunc(c.current().trusted, pki.IsFromFleet) {
			return problem(errOtherFiles, "issue new ones with \"lockd cert client\", from the nodes' key and name")
		}
		return explain(err)
	}
	// The peer's alerts say more about a Fleet's certificate, because only its issuer can be wrong.
	switch {
	case unknown && pki.IsFromFleet(peer) && pki.Limits(peer) != nil:
		return problem(ErrFleetKey, fmt.Sprintf("the certificate of %.64q is from another key", peer.Subject.CommonName))
	case unknown && pki.IsFromFleet(peer):
		return problem(ErrFleetKey, "give both sides the same key and name")
	case unknown:
		return problem(ErrFleetKey, phrase.UsesFleetKey+", and the other side has certificate files")
	case strings.Contains(err.Error(), alertUnknownCA), strings.Contains(err.Error(), alertBadCertificate):
		return problem(ErrFleetKey, "the other side does not trust this side's key")
	case errors.As(err, new(tls.RecordHeaderError)), strings.Contains(err.Error(), alertNoTLS):
		// This is not ErrFleetKey, because the other side might not be lockd at all.
		return problem(err, phrase.UsesFleetKey+", and the other side does not use TLS 1.3")
	case peer != nil:
		return &pki.Problem{Err: err} // the right fleet, but not a node
	}
	return explain(err)
}

// rejected returns the peer's certificate if err says that it failed verification, or nil.
func rejected(err error) *x509.Certificate {
	failed, is := errors.AsType[*tls.CertificateVerificationError](err)
	if is && len(failed.UnverifiedCertificates) > 0 {
		return failed.UnverifiedCertificates[0]
	}
	return nil
}
