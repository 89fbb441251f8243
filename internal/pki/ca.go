// Package pki issues certificates, for `lockd cert`, fleets and tests, and defines how a
// certificate and a TLS handshake identify a node. Package lockapi/certs loads and uses the
// certificates.
package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"
)

const (
	blockCertificate = "CERTIFICATE"
	blockKey         = "PRIVATE KEY"
	// clockSkew is how far certificates are backdated, for hosts whose clocks are behind.
	clockSkew = 5 * time.Minute
)

// A Period is a certificate's validity period.
type Period struct{ From, Until time.Time }

// Days returns a period that ends in n days, backdated slightly to allow for clock skew.
func Days(n int) Period {
	now := time.Now()
	return Period{now.Add(-clockSkew), now.AddDate(0, 0, n)}
}

// A Pair is a PEM-encoded certificate and key.
type Pair struct{ Cert, Key []byte }

// A CA is a certificate authority.
type CA struct {
	// Pair is the CA's own certificate and key. The key can issue node certificates, so keep it off
	// the nodes.
	Pair
	cert *x509.Certificate
	key  crypto.Signer
}

// NewCA creates a CA with a new key.
func NewCA(valid Period) (*CA, error) {
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	// The random suffix distinguishes two CAs during a rotation.
	template := caTemplate(pkix.Name{CommonName: "lockd CA " + strings.ToLower(rand.Text()[:6])}, valid)
	template.MaxPathLenZero = true
	pair, err := sign(template, template, key, key)
	if err != nil {
		return nil, err
	}
	return ParseCA(pair)
}

func caTemplate(subject pkix.Name, valid Period) *x509.Certificate {
	return &x509.Certificate{
		Subject: subject, NotBefore: valid.From, NotAfter: valid.Until,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
}

// ParseCA returns the CA in p. If p has several certificates, it uses the one that matches the key.
func ParseCA(p Pair) (*CA, error) {
	all, err := ParseCertificates(p.Cert)
	if err != nil {
		return nil, err
	}
	for _, c := range all {
		block := pem.EncodeToMemory(&pem.Block{Type: blockCertificate, Bytes: c.Raw})
		pair, err := tls.X509KeyPair(block, p.Key)
		if err != nil {
			continue
		}
		if !c.IsCA {
			return nil, errors.New("the certificate is not a CA certificate")
		}
		return &CA{Pair: p, cert: c, key: pair.PrivateKey.(crypto.Signer)}, nil
	}
	return nil, errors.New("the key does not match the CA certificate")
}

// Certificate returns the CA's own certificate.
func (a *CA) Certificate() *x509.Certificate { return a.cert }

// Until returns when the CA's certificate expires, and with it every certificate that it issued.
func (a *CA) Until() time.Time { return a.cert.NotAfter }

// Node issues a node certificate. hosts are the DNS names or IP addresses at which clients reach
// the node.
func (a *CA) Node(id string, hosts []string, valid Period) (Pair, error) {
	return a.Issue(nodeTemplate(id, hosts), valid)
}

// Alias returns a DER-encoded server certificate with the ID, key and validity of a node's
// certificate, for the given hosts. It costs one signature, and generates no key.
func (a *CA) Alias(node *x509.Certificate, hosts []string) ([]byte, error) {
	id, err := NodeID(node)
	if err != nil {
		return nil, err
	}
	template := nodeTemplate(id, hosts)
	template.NotBefore, template.NotAfter = node.NotBefore, node.NotAfter
	template.KeyUsage, template.BasicConstraintsValid = node.KeyUsage, true
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	return x509.CreateCertificate(rand.Reader, template, a.cert, node.PublicKey, a.key)
}

func nodeTemplate(id string, hosts []string) *x509.Certificate {
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: id},
		URIs:        []*url.URL{{Scheme: "lockd", Opaque: strings.TrimPrefix(nodeRole, "lockd:") + id}},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return template
}

// Client issues a certificate for the named client.
func (a *CA) Client(name string, valid Period) (Pair, error) {
	return a.Issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, valid)
}

// Issue issues a certificate with the subject, names and extended key usages of template.
func (a *CA) Issue(template *x509.Certificate, valid Period) (Pair, error) {
	if valid.Until.After(a.Until()) {
		return Pair{}, fmt.Errorf("the CA itself expires at %s: ask for fewer days, or create a new CA",
			a.Until().UTC().Format(time.DateTime+" UTC"))
	}
	key, err := newKey()
	if err != nil {
		return Pair{}, err
	}
	template.NotBefore, template.NotAfter = valid.From, valid.Until
	template.KeyUsage, template.BasicConstraintsValid = x509.KeyUsageDigitalSignature, true
	return sign(template, a.cert, key, a.key)
}

func newKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

// sign creates a certificate for key, signed by the issuer, with a random serial number.
func sign(template, issuer *x509.Certificate, key *ecdsa.PrivateKey, by crypto.Signer) (Pair, error) {
	cert, err := x509.CreateCertificate(rand.Reader, template, issuer, key.Public(), by)
	if err != nil {
		return Pair{}, err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Pair{}, err
	}
	return Pair{
		Cert: pem.EncodeToMemory(&pem.Block{Type: blockCertificate, Bytes: cert}),
		Key:  pem.EncodeToMemory(&pem.Block{Type: blockKey, Bytes: secret}),
	}, nil
}

// ParseCertificates returns all certificates in PEM data, and fails if there are none.
func ParseCertificates(text []byte) (all []*x509.Certificate, err error) {
	for {
		var block *pem.Block
		block, text = pem.Decode(text)
		if block == nil {
			break
		}
		if block.Type != blockCertificate {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	if len(all) == 0 {
		return nil, errors.New("no PEM certificate found")
	}
	return all, nil
}
