package certs_test

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// handshake connects a client to a server and returns each side's error.
func handshake(t *testing.T, server, client *tls.Config) (resumed bool, wrong string) {
	t.Helper()
	l, err := tls.Listen("tcp", "127.0.0.1:0", server)
	require.NoError(t, err)
	defer l.Close()
	refused := make(chan error, 1)
	go func() {
		s, err := l.Accept()
		if err == nil {
			err = s.(*tls.Conn).Handshake()
			_ = s.Close()
		}
		refused <- err
	}()
	c, err := tls.Dial("tcp", l.Addr().String(), client)
	if err != nil {
		return false, "the client: " + err.Error()
	}
	defer c.Close()
	_, _ = c.Read(make([]byte, 1)) // the server decides last, and closes the connection
	if err := <-refused; err != nil {
		return false, "the server: " + err.Error()
	}
	return c.ConnectionState().DidResume, ""
}

// Each kind of certificate is accepted as a node, a client or neither, on both sides of a
// connection.
func TestRoles(t *testing.T) {
	a, other := newCA(t), newCA(t)
	issue := func(by *pki.CA, role string) *certs.Credentials {
		p, err := by.Client("n1", pki.Days(1))
		switch role {
		case "node":
			p, err = by.Node("n1", []string{"n1.example"}, pki.Days(1))
		case "server": // an unrelated service
			p, err = by.Issue(&x509.Certificate{
				Subject: pkix.Name{CommonName: "n1"}, DNSNames: []string{"n1.example"},
				ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
			}, pki.Days(1))
		}
		f := saved(t, by, p, err)
		f.CA = saved(t, a, p, err).CA // all sides trust a
		c, err := certs.OpenClient(nil, f)
		require.NoError(t, err)
		t.Cleanup(c.Close)
		return c
	}
	p, err := a.Node("n1", []string{"n1.example"}, pki.Days(1))
	node, err := certs.OpenNode(nil, saved(t, a, p, err), "n1", "n1.example")
	require.NoError(t, err)
	defer node.Close()
	accept := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config,
		error) {
		return node.Accept(hello), nil
	}}
	for who, c := range map[string]struct {
		*certs.Credentials
		asNode, asClient string // the accepting node's error, or ""
		server           string // the error of a node that dials it
		servesClients    string // the error of a client that dials it
	}{
		"a node":   {issue(a, "node"), "", "", "", ""},
		"a client": {issue(a, "client"), "not for a node", "", "incompatible key usage", "not valid for any names"},
		"a node of others": {issue(other, "node"), "unknown authority", "unknown authority", "unknown authority",
			"unknown authority"},
		"another server": {issue(a, "server"), "not for a node", "", "not for a node", ""},
		"a client of others": {issue(other, "client"), "unknown authority", "unknown authority", "unknown authority",
			"not valid for any names"},
	} {
		pretends := &tls.Config{Certificates: []tls.Certificate{*c.Certificate()}, NextProtos: []string{pki.ProtocolNode}}
		for what, is := range map[string]struct {
			server, client *tls.Config
			wrong          string
		}{
			"calls as a node":            {accept, c.CallNode(), c.asNode},
			"calls as a client":          {accept, c.Call("n1.example"), c.asClient},
			"answers a node":             {pretends, node.CallNode(), c.server},
			"answers a client as a node": {pretends, issue(a, "client").Call("n1.example"), c.servesClients},
		} {
			if _, wrong := handshake(t, is.server, is.client); (wrong == "") != (is.wrong == "") ||
				!strings.Contains(wrong, is.wrong) {
				t.Errorf("%s %s: %q, not %q", who, what, wrong, is.wrong)
			}
		}
	}
	// A session ticket would admit a client whose CA is no longer trusted.
	again := issue(a, "client").Call("n1.example")
	again.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	for range 2 {
		if resumed, wrong := handshake(t, accept, again); resumed || wrong != "" {
			t.Errorf("resumed: %t; %s", resumed, wrong)
		}
	}
}

// A CA can sign node and client certificates, but no intermediate CA.
func TestNoIntermediateCA(t *testing.T) {
	a := newCA(t)
	root, err := tls.X509KeyPair(a.Cert, a.Key)
	require.NoError(t, err)
	valid := pki.Days(1)
	key := root.PrivateKey.(crypto.Signer) // the intermediate shares it
	signed, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		Subject: pkix.Name{CommonName: "between"}, NotBefore: valid.From, NotAfter: valid.Until,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}, root.Leaf, key.Public(), key)
	require.NoError(t, err)
	between := pki.Pair{Cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed}), Key: a.Key}
	by, err := openAsCA(t, between)
	require.NoError(t, err)
	p, err := by.Node("n1", nil, pki.Period{From: valid.From, Until: valid.Until.Add(-time.Hour)})
	p.Cert = append(p.Cert, between.Cert...)
	if c, err := certs.OpenNode(nil, saved(t, a, p, err), "n1", ""); err == nil {
		c.Close()
		t.Error("a certificate signed by an intermediate was accepted")
	}
}
