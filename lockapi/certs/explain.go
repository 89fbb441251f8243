package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"strings"
)

// A Problem is a TLS error that persists until an operator changes a file or a flag.
type Problem struct {
	Err    error  // the cause
	Advice string // empty if Err is self-explanatory
}

// Error implements error.
func (p *Problem) Error() string { return strings.TrimSuffix(p.Err.Error()+": "+p.Advice, ": ") }

// Unwrap returns the cause.
func (p *Problem) Unwrap() error { return p.Err }

// alerts maps the peer's TLS alerts, which carry only a code, to advice.
var alerts = []struct{ alert, advice string }{
	{"tls: certificate required", "give this side a certificate and its key"},
	{"tls: unknown certificate authority", "the other side does not trust the CA of this side's certificate"},
	{"tls: expired certificate",
		"this side's certificate has expired, or is not valid yet by the clock of the other side"},
	{"tls: bad certificate", "the other side refuses this side's certificate, and says why in its log"},
	{"tls: protocol version not supported", "the other side does not use TLS, or not version 1.3"},
}

// Explain returns a *Problem if err is a known TLS misconfiguration, even if only its message
// survives, as in gRPC errors. It returns other errors unchanged.
func Explain(err error) error {
	var name x509.HostnameError
	var invalid x509.CertificateInvalidError
	switch {
	case err == nil, errors.As(err, new(*Problem)):
		return err
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return &Problem{err, "use the ca.pem of this cluster"}
	case errors.As(err, &name):
		return &Problem{err, "connect to a name that is in the certificate, or issue one for " + name.Host}
	case errors.As(err, &invalid):
		return &Problem{err, "issue a new certificate for the other side"}
	case errors.As(err, new(tls.RecordHeaderError)):
		return &Problem{err, "the other side does not use TLS"}
	}
	for _, a := range alerts {
		if strings.Contains(err.Error(), a.alert) {
			return &Problem{errors.New(a.alert), a.advice}
		}
	}
	return err
}
