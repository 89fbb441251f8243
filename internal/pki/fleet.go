package pki

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/phrase"
)

// FleetIssuer is the common name of every CA that comes from a fleet's key. Like the derivation of
// the CA's key, it must never change, or two versions could not connect.
const FleetIssuer = "lockd fleet CA"

// IsFromFleet reports whether c, which may be nil, claims that some fleet's CA issued it.
func IsFromFleet(c *x509.Certificate) bool { return c != nil && c.Issuer.CommonName == FleetIssuer }

// unsharedMark begins a key from NewUnsharedKey, and is the organizational unit of that key's CA.
// The Python and JavaScript clients look for it too, so it must never change.
const unsharedMark = "lockd: Alone without a Key"

// AloneRemedy follows phrase.IsAlone.
const AloneRemedy = "set Key in its fleet.Config, and give this program the same key, " +
	"or files that lockd cert client issues from it"

// AloneRefusal is the whole message for a process that connects to a replica with an unshared key.
const AloneRefusal = phrase.IsAlone + ": " + AloneRemedy

// NewUnsharedKey returns a random fleet key that no other process will have. Its certificates say
// so, because a client that rejects one gets nothing else from the node.
func NewUnsharedKey() []byte { return []byte(unsharedMark + rand.Text() + rand.Text()) }

// IsFromUnsharedKey reports whether c, which may be nil, claims to come from a key of
// NewUnsharedKey. Any certificate can claim that, so the result must only choose a message.
func IsFromUnsharedKey(c *x509.Certificate) bool {
	return IsFromFleet(c) && slices.Contains(c.Issuer.OrganizationalUnit, unsharedMark)
}

// Always returns a period that contains the time of any clock. Its end means "no expiry" in RFC
// 5280. It is for processes with a fleet's key, which could issue another certificate anyway.
func Always() Period {
	return Period{
		From: time.Date(1950, 1, 1, 0, 0, 0, 0, time.UTC), Until: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
	}
}

// FleetCAs returns the CAs of a fleet's keys, in their order.
func FleetCAs(name string, key []byte, otherKeys ...[]byte) (all []*CA, err error) {
	for _, key := range append([][]byte{key}, otherKeys...) {
		a, err := fleetCA(key, name)
		if err != nil {
			return nil, err
		}
		all = append(all, a)
	}
	return all, nil
}

// fleetCA returns the CA of a fleet's key and name. Its subject, key and key ID are the same in
// every process. The rest of its certificate need not be, because no handshake sends it.
func fleetCA(fleetKey []byte, name string) (*CA, error) {
	key, err := deriveKey(bytes.TrimSpace(fleetKey), name)
	if err != nil {
		return nil, err
	}
	template, err := fleetTemplate(key)
	if err != nil {
		return nil, err
	}
	template.MaxPathLen = 1 // see FleetClient
	if bytes.HasPrefix(fleetKey, []byte(unsharedMark)) {
		template.Subject.OrganizationalUnit = []string{unsharedMark}
	}
	pair, err := sign(template, template, key, key)
	if err != nil {
		return nil, err
	}
	return ParseCA(pair)
}

// fleetTemplate returns the certificate of a fleet's CA, without a signature.
func fleetTemplate(key *ecdsa.PrivateKey) (*x509.Certificate, error) {
	public, err := key.PublicKey.Bytes()
	if err != nil {
		return nil, err
	}
	// The fingerprint selects the CA during a rotation, so a handshake tries only one of them.
	fingerprint := sha256.Sum256(public)
	subject := pkix.Name{CommonName: FleetIssuer, SerialNumber: fmt.Sprintf("%x", fingerprint[:8])}
	template := caTemplate(subject, Always())
	template.SubjectKeyId = fingerprint[:20] // OpenSSL compares it, and Go's default depends on GODEBUG
	return template, nil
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

// FleetClient issues a client certificate that is limited to some rights, and that a node accepts
// if it trusts any one of a fleet's CAs. It also returns the CAs, for the client to trust.
//
// During a rotation, nothing says which of the keys will remain: the new one is the other key in
// step 1, and the main key in step 2. So several CAs certify an intermediate, whose key signs this
// one certificate and is then discarded. They must not certify each other instead: the holder of a
// retired key could use that certificate forever.
func FleetClient(all []*CA, name, rights string, valid Period) (issued Pair, trusted []byte, err error) {
	for _, a := range all {
		trusted = append(trusted, a.Cert...)
	}
	if len(all) == 1 {
		issued, err = all[0].LimitedClient(name, rights, valid)
		return issued, trusted, err
	}
	joint, err := jointCA(all)
	if err != nil {
		return Pair{}, nil, err
	}
	issued, err = joint.LimitedClient(name, rights, valid)
	issued.Cert = append(issued.Cert, joint.Cert...)
	return issued, trusted, err
}

// jointCA returns a new CA for clients. Its Cert has one certificate from each parent.
func jointCA(parents []*CA) (*CA, error) {
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	template, err := fleetTemplate(key)
	if err != nil {
		return nil, err
	}
	template.MaxPathLenZero = true
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	var joint Pair
	for _, parent := range parents {
		pair, err := sign(template, parent.cert, key, parent.key)
		if err != nil {
			return nil, err
		}
		joint = Pair{Cert: append(joint.Cert, pair.Cert...), Key: pair.Key}
	}
	return ParseCA(joint)
}
