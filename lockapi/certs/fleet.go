package certs

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/internal/pki"
)

const (
	// fleetKeySizeMin is the minimum size of a fleet's key. Any host that reaches a node gets its
	// certificate, and can test guesses against that offline.
	fleetKeySizeMin = 32
	// fleetIssuer is the common name of every fleet's CA. Like the derivation of the CA's key, it
	// must never change, or two versions could not connect.
	fleetIssuer = "lockd fleet CA"
)

// A Fleet is a group of processes that trust each other because they share a key. Each derives the
// same CA from the key and the name, and issues its own certificate in memory. The certificates
// never expire, and are valid by any clock.
//
// A process that has the key can act as any node and under any client name.
//
// To replace key A with key B without downtime, finish each step in all processes before the next:
//
//  1. Key is A, and OtherKeys contains B.
//  2. Key is B, and OtherKeys contains A.
//  3. Key is B.
//
// Printing a Fleet, logging it or encoding it as JSON does not reveal the keys.
type Fleet struct {
	// Name separates fleets that have the same key, such as staging and production. It may be
	// empty, and is not a secret.
	Name string
	// Key is at least 32 random bytes. Surrounding white space is ignored, so use text, such as the
	// output of "openssl rand -base64 32", rather than raw bytes.
	Key []byte `json:"-"`
	// OtherKeys are trusted like Key, but do not issue this process's certificate.
	OtherKeys [][]byte `json:"-"`
}

// Format implements fmt.Formatter. It prints only the name, whatever the verb.
func (f Fleet) Format(s fmt.State, _ rune) { fmt.Fprintf(s, "fleet %q", f.Name) }

// Validate returns an error that lists the keys that are too short. It never contains a key.
func (f Fleet) Validate() error {
	wrong := []error{checkFleetKey("the fleet's key", f.Key)}
	for i, key := range f.OtherKeys {
		wrong = append(wrong, checkFleetKey(fmt.Sprintf("the fleet's other key %d", i+1), key))
	}
	return errors.Join(wrong...)
}

func checkFleetKey(which string, key []byte) error {
	if size := len(bytes.TrimSpace(key)); size < fleetKeySizeMin {
		return fmt.Errorf("%s has %d bytes, at least %d are needed: create one with \"openssl rand -base64 32\"",
			which, size, fleetKeySizeMin)
	}
	return nil
}

// Node issues the credentials of the node with the given ID. The fleet's clients accept them at any
// address. They also work as a client's credentials, with the ID as its name. They contain none of
// the fleet's keys, and need not be closed.
func (f Fleet) Node(id string) (*Credentials, error) {
	m, err := f.issue(func(a *pki.CA) (pki.Pair, error) { return a.Node(id, nil, always()) })
	if err == nil {
		err = m.checkNode(id, "") // not every ID fits in a URI
	}
	if err != nil {
		return nil, fmt.Errorf("certificate for node %q: %w", id, err)
	}
	m.clients = m.acceptClients()
	m.nodes = m.acceptNodes()
	return &Credentials{fleet: m}, nil
}

// Client issues the credentials of a client. name is its identity, and must not be empty. They
// contain none of the fleet's keys, and need not be closed.
func (f Fleet) Client(name string) (*Credentials, error) {
	if name == "" {
		return nil, errors.New("a client's certificate needs a name")
	}
	m, err := f.issue(func(a *pki.CA) (pki.Pair, error) { return a.Client(name, always()) })
	if err != nil {
		return nil, fmt.Errorf("certificate for client %q: %w", name, err)
	}
	return &Credentials{fleet: m}, nil
}

// issue returns material that trusts the CAs of all keys, with a certificate from the CA of Key.
func (f Fleet) issue(certify func(*pki.CA) (pki.Pair, error)) (*material, error) {
	if err := f.Validate(); err != nil {
		return nil, err
	}
	own, err := deriveCA(f.Key, f.Name)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AddCert(own.Certificate())
	for _, key := range f.OtherKeys {
		other, err := deriveCA(key, f.Name)
		if err != nil {
			return nil, err
		}
		roots.AddCert(other.Certificate())
	}
	issued, err := certify(own)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(issued.Cert, issued.Key)
	if err != nil {
		return nil, err
	}
	return &material{roots: roots, pair: &pair, own: []*x509.Certificate{pair.Leaf}}, nil
}

// deriveCA returns the CA of a fleet's key and name. Its subject and key are the same in every
// process. The rest of its certificate need not be, because that is never sent.
func deriveCA(fleetKey []byte, name string) (*pki.CA, error) {
	key, err := deriveKey(bytes.TrimSpace(fleetKey), name)
	if err != nil {
		return nil, err
	}
	public, err := key.PublicKey.Bytes()
	if err != nil {
		return nil, err
	}
	// The fingerprint selects the CA during a rotation, so a handshake checks only one signature.
	fingerprint := sha256.Sum256(public)
	subject := pkix.Name{CommonName: fleetIssuer, SerialNumber: fmt.Sprintf("%x", fingerprint[:8])}
	return pki.SelfSign(subject, key, always())
}

// deriveKey returns the CA's private key. It is ECDSA rather than Ed25519, which the health checks
// of some load balancers cannot parse.
func deriveKey(secret []byte, name string) (*ecdsa.PrivateKey, error) {
	for attempt := 0; ; attempt++ {
		scalar, err := hkdf.Key(sha256.New, secret, nil, fmt.Sprintf("lockd fleet CA 1 %d %s", attempt, name), 32)
		if err != nil {
			return nil, err
		}
		// One value in 2^32 is not below the curve's order.
		if key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), scalar); err == nil {
			return key, nil
		}
	}
}

// always returns a period that contains the time of any clock. Its end means "no expiry" in RFC
// 5280. An expiry would protect nothing, because the fleet's key can issue another certificate.
func always() pki.Period {
	return pki.Period{
		From: time.Date(1950, 1, 1, 0, 0, 0, 0, time.UTC), Until: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
	}
}

// isFromFleet reports whether c, which may be nil, claims that some fleet's CA issued it.
func isFromFleet(c *x509.Certificate) bool { return c != nil && c.Issuer.CommonName == fleetIssuer }
