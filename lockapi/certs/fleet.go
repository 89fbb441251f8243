package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"

	"github.com/lockd-io/lockd/internal/pki"
)

// fleetKeySizeMin is the minimum size of a fleet's key. Any host that reaches a node gets its
// certificate, and can test guesses against that offline.
const fleetKeySizeMin = 32

// A Fleet is a group of processes that trust each other because they share a key. Each derives the
// same CA from the key and the name, and issues its own certificate in memory. The certificates
// never expire, and are valid by any clock.
//
// A process that has the key can act as any node and under any client name. Give other clients
// the files from "lockd cert client" instead, which have limited rights.
//
// To replace key A with key B without downtime, finish each step in all processes before the next:
//
//  1. Key is A, and OtherKeys contains B.
//  2. Key is B, and OtherKeys contains A.
//  3. Key is B.
//
// Between steps 1 and 2, issue the clients' files again, from both keys.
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

// Node issues the credentials of the node with the given ID. They also work as a client's
// credentials, with the ID as its name. They can issue certificates as Key can, and need not be
// closed.
//
// A client that trusts the fleet's CA accepts the node under any DNS name, and at the IP address
// that it listens on, at a loopback address or at one of the translated addresses, which a NAT
// forwards to it.
func (f Fleet) Node(id string, translated ...netip.Addr) (*Credentials, error) {
	var issuer *pki.CA
	m, err := f.issue(func(a *pki.CA) (pki.Pair, error) {
		issuer = a
		return a.Node(id, nil, pki.Always())
	})
	if err == nil {
		err = m.checkNode(id, "") // not every ID fits in a URI
	}
	if err != nil {
		return nil, fmt.Errorf("certificate for node %q: %w", id, err)
	}
	m.clients = m.acceptClients()
	m.clients.Certificates = nil
	m.clients.GetCertificate = newAliases(issuer, m.pair, translated).present
	m.nodes = m.acceptNodes()
	return &Credentials{fleet: m}, nil
}

// Client issues the credentials of a client. name is its identity, and must not be empty. They
// contain none of the fleet's keys, and need not be closed.
func (f Fleet) Client(name string) (*Credentials, error) {
	if name == "" {
		return nil, errors.New("a client's certificate needs a name")
	}
	m, err := f.issue(func(a *pki.CA) (pki.Pair, error) { return a.Client(name, pki.Always()) })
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
	all, err := pki.FleetCAs(f.Name, f.Key, f.OtherKeys...)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	for _, a := range all {
		roots.AddCert(a.Certificate())
	}
	issued, err := certify(all[0])
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(issued.Cert, issued.Key)
	if err != nil {
		return nil, err
	}
	return &material{roots: roots, pair: &pair, own: []*x509.Certificate{pair.Leaf}}, nil
}
