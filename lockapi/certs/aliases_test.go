package certs_test

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// workerOf returns the configuration of an ordinary TLS client with files from a fleet's keys.
func workerOf(t testing.TB, f certs.Fleet) *tls.Config {
	t.Helper()
	issuers, err := pki.FleetCAs(f.Name, f.Key, f.OtherKeys...)
	require.NoError(t, err)
	issued, trusted, err := pki.FleetClient(issuers, "worker", pki.RightsAcquire, pki.Days(1))
	require.NoError(t, err)
	pair, err := tls.X509KeyPair(issued.Cert, issued.Key)
	require.NoError(t, err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(trusted)
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	return config
}

// A reachedAt is a connection to one of a host's addresses.
type reachedAt struct {
	net.Conn
	address string
}

func (c reachedAt) LocalAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.address))
}

func aliasFor(t *testing.T, node *certs.Credentials, name string) *tls.Certificate {
	t.Helper()
	hello := &tls.ClientHelloInfo{ServerName: name, Conn: reachedAt{address: "[::ffff:10.0.0.7]:7600"}}
	alias, err := node.Accept(hello).GetCertificate(hello)
	require.NoError(t, err)
	return alias
}

//fault:any-server-name-is-signed
func TestNodeIsCertifiedForTheDialedHost(t *testing.T) {
	f := certs.Fleet{Key: keyOf("a")}
	node, err := f.Node("n1", netip.MustParseAddr("192.0.2.9"))
	require.NoError(t, err)
	const local = "10.0.0.7"
	for name, want := range map[string]string{
		"Billing.Example": "billing.example", "app_lockd_1": "app_lockd_1", "2001:db8::1": "2001:db8::1",
		"": local, "*.example": local, "a..example": local, "a b.example": local, "bücher.example": local,
		"n2.node.lockd.invalid": local, strings.Repeat("a", 64): local, strings.Repeat("a.", 127) + "a": local,
	} {
		alias := aliasFor(t, node, name)
		c, err := x509.ParseCertificate(alias.Certificate[0])
		require.NoError(t, err, name)
		hosts := c.DNSNames
		for _, ip := range c.IPAddresses {
			hosts = append(hosts, ip.String())
		}
		assert.ElementsMatch(t, []string{want, "localhost", "127.0.0.1", "::1", "192.0.2.9"}, hosts, name)
		assert.Same(t, node.Certificate().PrivateKey, alias.PrivateKey, "a handshake generated a key")
		_, err = c.Verify(x509.VerifyOptions{Roots: workerOf(t, f).RootCAs, DNSName: want})
		assert.NoError(t, err, name)
	}
}

//fault:strangers-grow-the-aliases
func TestStrangersNeitherGrowNorFlushTheAliases(t *testing.T) {
	node := nodeOf(t, certs.Fleet{Key: keyOf("a")})
	const strangers = 2 * certs.AliasesMax
	given := make(map[string]*tls.Certificate)
	forWorkers := make(map[*tls.Certificate]bool)
	for i := range strangers {
		name := fmt.Sprint("stranger", i)
		given[name] = aliasFor(t, node, name)
		forWorkers[aliasFor(t, node, "lockd.example")] = true
	}
	assert.Less(t, len(forWorkers), 20, "signatures for workers; the mean is 2")
	remembered := 0
	for name, alias := range given {
		if aliasFor(t, node, name) == alias {
			remembered++
		}
	}
	assert.LessOrEqual(t, remembered, certs.AliasesMax)
}

// Files from both keys work in every step of a rotation, whichever key was given as the other.
func TestFilesThroughARotation(t *testing.T) {
	a, b := keyOf("a"), keyOf("b")
	steps := []certs.Fleet{{Key: a}, {Key: a, OtherKeys: [][]byte{b}}, {Key: b, OtherKeys: [][]byte{a}}, {Key: b}}
	nodes := append(steps, certs.Fleet{Key: keyOf("c")})
	for issuedIn, want := range []string{"yy---", "yyyy-", "yyyy-", "--yy-"} {
		got := ""
		for _, f := range nodes {
			_, wrong := handshake(t, accepting(nodeOf(t, f)), workerOf(t, steps[issuedIn]))
			got += map[bool]string{true: "y", false: "-"}[wrong == ""]
		}
		assert.Equal(t, want, got, "files from the keys of step %d", issuedIn)
	}
}

// A worker's files let neither it nor the holder of a retired key certify another client.
func TestFilesIssueNothing(t *testing.T) {
	both := certs.Fleet{Key: keyOf("a"), OtherKeys: [][]byte{keyOf("b")}}
	node := nodeOf(t, certs.Fleet{Key: keyOf("b")})
	own, err := workerOf(t, both).GetClientCertificate(nil)
	require.NoError(t, err)
	template := &x509.Certificate{DNSNames: []string{"root"}, NotBefore: own.Leaf.NotBefore, NotAfter: own.Leaf.NotAfter}
	selfMade, err := x509.CreateCertificate(rand.Reader, template, own.Leaf, own.Leaf.PublicKey, own.PrivateKey)
	require.NoError(t, err)
	retired := clientOf(t, certs.Fleet{Key: keyOf("a")}).Certificate()
	for who, forged := range map[string]*tls.Certificate{
		"the worker":      {Certificate: append([][]byte{selfMade}, own.Certificate...), PrivateKey: own.PrivateKey},
		"the retired key": {Certificate: append(retired.Certificate, own.Certificate...), PrivateKey: retired.PrivateKey},
	} {
		config := workerOf(t, both)
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return forged, nil }
		_, wrong := handshake(t, accepting(node), config)
		assert.Contains(t, wrong, "unknown authority", who)
	}
}
