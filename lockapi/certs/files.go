package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/abspath"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/internal/reload"
	"github.com/lockd-io/lockd/internal/setting"
)

// Files names PEM files. CA can contain several CA certificates, which are all trusted. Cert
// contains a certificate followed by any intermediates. Relative paths are resolved once, when the
// files are opened.
type Files struct{ CA, Cert, Key string }

// Given reports whether any file is set.
func (f Files) Given() bool { return f != Files{} }

// Credentials holds a process's certificate and trusted CAs. If they come from files, it reloads
// them when the files change. All methods are safe for concurrent use.
type Credentials struct {
	// Exactly one is set.
	files *reload.Value[*material]
	fleet *material
}

// material is one loaded version of the files, or what a Fleet has issued.
type material struct {
	roots   *x509.CertPool   // nil means the system roots
	pair    *tls.Certificate // nil if there is none
	clients *tls.Config      // a node's config for client connections
	nodes   *tls.Config      // a node's config for node connections
	until   time.Time        // when a node's certificate chain expires

	own      []*x509.Certificate // the certificates of pair
	trusted  []*x509.Certificate // the certificates of the CA file
	verified []*x509.Certificate // a node's chain, including its root
}

// OpenNode loads the credentials of the node with the given ID. All three files are required.
// Unless host is empty, the certificate must be valid for it. A reload applies the same checks; if
// they fail, the node keeps its previous credentials and logs the reason.
func OpenNode(logger *slog.Logger, f Files, id, host string) (*Credentials, error) {
	if f.CA == "" || f.Cert == "" || f.Key == "" {
		return nil, errors.New("a node needs all three: the CA, its certificate and its key")
	}
	return open(logger, f, func(m *material) error {
		m.clients, m.nodes = m.acceptClients(), m.acceptNodes()
		if err := m.checkNode(id, host); err != nil {
			return fmt.Errorf("%s: %w", f.Cert, err)
		}
		return nil
	})
}

// OpenClient loads a client's credentials. Without CA it trusts the system roots, and without Cert
// and Key it presents no certificate.
func OpenClient(logger *slog.Logger, f Files) (*Credentials, error) {
	return open(logger, f, func(*material) error { return nil })
}

func open(logger *slog.Logger, f Files, check func(*material) error) (*Credentials, error) {
	if err := abspath.Resolve(&f.CA, &f.Cert, &f.Key); err != nil {
		return nil, err
	}
	var names []string
	for _, name := range []string{f.CA, f.Cert, f.Key} {
		if name != "" {
			names = append(names, name)
		}
	}
	value, err := reload.Open(logger, func() (*material, error) {
		m, err := f.read()
		if err == nil {
			err = check(m)
		}
		return m, err
	}, names...)
	if err != nil {
		return nil, err
	}
	return &Credentials{files: value}, nil
}

func (c *Credentials) current() *material {
	if c.fleet != nil {
		return c.fleet
	}
	return c.files.Get()
}

// Until returns when a node's certificate, or any certificate in its chain, expires. It returns the
// zero time for a client.
func (c *Credentials) Until() time.Time { return c.current().until }

// Certificate returns the process's own certificate, or nil. The pointer changes on every reload.
func (c *Credentials) Certificate() *tls.Certificate { return c.current().pair }

// Failure returns an error if the files are currently invalid and earlier versions are in use.
func (c *Credentials) Failure() error {
	if c == nil || c.files == nil {
		return nil
	}
	return c.files.Failure()
}

// Close stops watching the files. The credentials remain usable.
func (c *Credentials) Close() {
	if c.files != nil {
		c.files.Close()
	}
}

// read loads the files and checks that the key matches the certificate.
func (f Files) read() (*material, error) {
	m := new(material)
	if f.CA != "" {
		authorities, err := readAuthorities(f.CA)
		if err != nil {
			return nil, err
		}
		m.roots, m.trusted = x509.NewCertPool(), authorities
		for _, a := range authorities {
			m.roots.AddCert(a)
		}
	}
	if f.Cert == "" && f.Key == "" {
		return m, nil
	}
	if f.Cert == "" || f.Key == "" {
		return nil, errors.New("a certificate and its key must be given together")
	}
	cert, err := setting.ReadSecret("the certificate file", f.Cert) // one file can have both
	if err != nil {
		return nil, err
	}
	key, err := setting.ReadSecret("the private key file", f.Key)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %w", f.Cert, f.Key, err)
	}
	m.pair = &pair
	if m.own, err = x509.ParseCertificates(slices.Concat(pair.Certificate...)); err != nil {
		return nil, fmt.Errorf("%s: %w", f.Cert, err)
	}
	return m, nil
}

// readAuthorities returns the certificates in a CA file.
func readAuthorities(name string) ([]*x509.Certificate, error) {
	content, err := setting.ReadFile(name)
	if err != nil {
		return nil, err
	}
	text, err := setting.Text(name, content)
	if err != nil {
		return nil, err
	}
	all, err := pki.ParseCertificates(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	// To other PEM readers, a mark hides the first certificate. Dropping it must not add trust.
	if len(text) < len(content) && len(all) > 1 && bytes.HasPrefix(text, []byte("-----BEGIN CERTIFICATE")) {
		return nil, fmt.Errorf("%s has a byte order mark before the first of several certificates: "+
			"remove the mark to trust that CA, or else the certificate too", name)
	}
	return all, nil
}

// Accept returns the server configuration for a ClientHello. A peer that claims to be a node must
// present a node certificate. For clients, a certificate is optional.
func (c *Credentials) Accept(hello *tls.ClientHelloInfo) *tls.Config {
	if pki.IsNode(hello) {
		return c.current().nodes
	}
	return c.current().clients
}

// acceptClients returns a node's configuration for client connections. It prefers HTTP/1, because
// gRPC clients offer only HTTP/2, while curl and browsers offer both.
func (m *material) acceptClients() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{*m.pair},
		NextProtos: []string{pki.ProtocolHTTP, pki.ProtocolGRPC},
		ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: m.roots,
		// A session ticket would admit a client whose CA is no longer trusted.
		SessionTicketsDisabled: true,
	}
}

// acceptNodes returns a node's configuration for incoming node connections.
func (m *material) acceptNodes() *tls.Config {
	c := m.acceptClients()
	c.NextProtos, c.ClientAuth = []string{pki.ProtocolNode}, tls.RequireAndVerifyClientCert
	c.VerifyConnection = func(s tls.ConnectionState) error {
		_, err := pki.NodeID(s.PeerCertificates[0])
		return err
	}
	return c
}

// CallNode returns the configuration for dialing another node. The ID in the peer's certificate is
// checked later, once the peer has claimed one; see NodeID.
func (c *Credentials) CallNode() *tls.Config {
	config := c.current().callAnyNode()
	config.NextProtos = []string{pki.ProtocolNode}
	return config
}

// callAnyNode returns a configuration that accepts every node certificate of a trusted CA.
func (m *material) callAnyNode() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, GetClientCertificate: m.present,
		InsecureSkipVerify: true, // skips the host name, since nodes move; see VerifyConnection
		VerifyConnection: func(s tls.ConnectionState) error {
			if _, err := m.verify(s.PeerCertificates, x509.ExtKeyUsageServerAuth); err != nil {
				return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
			}
			_, err := pki.NodeID(s.PeerCertificates[0])
			return err
		},
	}
}

// Call returns a client's configuration for dialing the node at host. The node's certificate must
// name that host, except in a Fleet.
func (c *Credentials) Call(host string) *tls.Config {
	m := c.current()
	if c.fleet != nil {
		config := m.callAnyNode()
		config.ServerName = host // for proxies that route by it
		return config
	}
	return &tls.Config{MinVersion: tls.VersionTLS13, GetClientCertificate: m.present, RootCAs: m.roots, ServerName: host}
}

// present returns the process's certificate regardless of the CAs that the peer lists. If it were
// withheld, the peer could not report what is wrong with it.
func (m *material) present(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	if m.pair == nil {
		return new(tls.Certificate), nil
	}
	return m.pair, nil
}

// verify checks that chain[0] is currently valid for a use and chains to a trusted CA through the
// remaining certificates. It returns the verified chains.
func (m *material) verify(chain []*x509.Certificate, use x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	return chain[0].Verify(x509.VerifyOptions{
		Roots: m.roots, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{use},
	})
}
