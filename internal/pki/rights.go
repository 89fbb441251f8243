package pki

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net/url"
	"strings"
)

// rightsRole, followed by a word, is the URI that limits a client certificate's rights.
const rightsRole = "lockd:rights:"

// The rights that a client certificate can be limited to. Package access defines what they allow.
const (
	RightsRead    = "read"
	RightsAcquire = "acquire"
	RightsAll     = "all"
)

// LimitedClient issues a certificate for the named client that allows at most the given rights.
func (a *CA) LimitedClient(name, rights string, valid Period) (Pair, error) {
	if name == "" {
		return Pair{}, errors.New("a client's certificate needs a name")
	}
	return a.Issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		URIs: []*url.URL{{Scheme: "lockd", Opaque: strings.TrimPrefix(rightsRole, "lockd:") + rights}},
	}, valid)
}

// Limits returns the rights that a certificate, which may be nil, is limited to. All of them apply.
// They can be words that this version does not know.
func Limits(c *x509.Certificate) (limits []string) {
	if c == nil {
		return nil
	}
	for _, uri := range c.URIs {
		if rights, is := Limit(uri); is {
			limits = append(limits, rights)
		}
	}
	return limits
}

// Limit returns the rights in a certificate's URI, or false if the URI is a name.
func Limit(uri *url.URL) (rights string, is bool) { return strings.CutPrefix(uri.String(), rightsRole) }
