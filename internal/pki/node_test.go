package pki

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"net/url"
	"testing"
)

// Only the URI or the reserved DNS name makes a certificate a node's, and the URI takes precedence.
func TestNodeID(t *testing.T) {
	n1 := []*url.URL{{Scheme: "lockd", Opaque: "node:n1"}}
	for i, c := range []struct {
		certificate x509.Certificate
		want        string
	}{
		{x509.Certificate{URIs: n1}, "n1"},
		{x509.Certificate{DNSNames: []string{"n1.example", "n2.node.lockd.invalid"}}, "n2"},
		{x509.Certificate{URIs: n1, DNSNames: []string{"n2.node.lockd.invalid"}}, "n1"},
		{x509.Certificate{DNSNames: []string{"n1", "node.lockd.invalid", ".node.lockd.invalid"}}, ""},
		{x509.Certificate{DNSNames: []string{"n1.node.lockd.invalid.example"}}, ""},
		{x509.Certificate{Subject: pkix.Name{CommonName: "n1.node.lockd.invalid"}}, ""},
	} {
		if got, err := NodeID(&c.certificate); got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("certificate %d: got %q, %v; want %q", i, got, err, c.want)
		}
	}
}
