package transport

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/internal/expiry"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/test/kit"
)

// issueChain returns a client's certificate, its intermediate CA and its root, which expire in the
// given numbers of days. Unlike package pki, other tools let a certificate outlast its issuer.
func issueChain(t *testing.T, days []int) (presented tls.Certificate, chain []*x509.Certificate) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	presented.PrivateKey = key
	for i, name := range slices.Backward([]string{"app", "intermediate", "root"}) {
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, IsCA: i > 0, BasicConstraintsValid: true,
			NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().AddDate(0, 0, days[i]),
		}
		issuer := template
		if len(chain) > 0 {
			issuer = chain[0]
		}
		der, err := x509.CreateCertificate(rand.Reader, template, issuer, key.Public(), key)
		require.NoError(t, err)
		c, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		chain = slices.Insert(chain, 0, c)
	}
	presented.Certificate = [][]byte{chain[0].Raw, chain[1].Raw}
	return presented, chain
}

// nodeTrusting returns the credentials of a node that also trusts root.
func nodeTrusting(t *testing.T, root *x509.Certificate) *certs.Credentials {
	t.Helper()
	ca, err := pki.NewCA(pki.Days(999))
	require.NoError(t, err)
	pair, err := ca.Node("n1", []string{"a"}, pki.Days(999))
	require.NoError(t, err)
	files, err := certdir.Save(t.TempDir(), pair, ca)
	require.NoError(t, err)
	trusted := slices.Concat(ca.Cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Raw}))
	require.NoError(t, os.WriteFile(files.CA, trusted, 0o600))
	own, err := certs.OpenNode(nil, files, "n1", "")
	require.NoError(t, err)
	return own
}

// The node reports the first expiry in a client's chain, wherever it is, both before and after it
// makes the handshake fail.
//
//fault:expired-ca-goes-unreported
func TestExpiryAnywhereInTheChainIsReported(t *testing.T) {
	for _, days := range slices.Concat(kit.Permutations(-1, 200, 300), kit.Permutations(1, 200, 300)) {
		synctest.Test(t, func(t *testing.T) {
			presented, chain := issueChain(t, days)
			own := nodeTrusting(t, chain[2])
			defer own.Close()
			pipe := newPipeListener()
			p := NewPort(pipe, Options{Credentials: own})
			defer p.Close()
			// The test is about the client's certificate, not the node's.
			config := &tls.Config{Certificates: []tls.Certificate{presented}, InsecureSkipVerify: true}
			client := tls.Client(pipe.dial(), config)
			defer client.Close()
			go io.Copy(io.Discard, client)
			synctest.Wait()
			first := chain[slices.Index(days, slices.Min(days))]
			seen := p.ClientCertificates()
			if len(seen) != 1 || seen[0].Name != "app" || !seen[0].Until.Equal(first.NotAfter) ||
				seen[0].CA != first.IsCA {
				t.Errorf("days left %v: got %+v, want app with the expiry of %s", days, seen, first.Subject.CommonName)
			}
		})
	}
}

// Of several chains, or several trusted CAs, the one that lasts longest counts.
func TestLongestChainCountsInAnyOrder(t *testing.T) {
	_, short := issueChain(t, []int{300, 1, 300})
	_, long := issueChain(t, []int{200, 100, 200})
	for _, chains := range kit.Permutations(short, long) {
		if _, until := expiry.Longest(chains); !until.Equal(long[1].NotAfter) {
			t.Errorf("the chains last until %v, want %v", until, long[1].NotAfter)
		}
		if w := expiry.OfClient(nil, []*x509.Certificate{chains[0][1], chains[1][1]}, time.Now()); w.Text != "" {
			t.Errorf("got %q, want no warning while another CA lasts", w.Text)
		}
	}
}
