//go:build long

package soak

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/internal/pki"
)

// An issuer replaces the CA and all certificates in each rotation. Processes trust the previous and
// the next CA too, so the order in which they reload does not matter.
type issuer struct {
	link   string // a symbolic link to the latest directory, as in a Kubernetes volume
	latest atomic.Pointer[generation]
}

type generation struct {
	dir      string
	ca, next *pki.CA
	trusted  *x509.CertPool
}

func newCA(t *testing.T) *pki.CA {
	ca, err := pki.NewCA(pki.Days(365))
	require.NoError(t, err)
	return ca
}

func newIssuer(t *testing.T) *issuer {
	i := &issuer{link: filepath.Join(t.TempDir(), "latest")}
	i.latest.Store(&generation{ca: newCA(t), next: newCA(t)})
	i.rotate(t)
	return i
}

func (i *issuer) rotate(t *testing.T) {
	previous := i.latest.Load()
	g := &generation{dir: t.TempDir(), ca: previous.next, next: newCA(t), trusted: x509.NewCertPool()}
	bundle := slices.Concat(g.ca.Cert, g.next.Cert, previous.ca.Cert)
	g.trusted.AppendCertsFromPEM(bundle)
	save := func(name string, pair pki.Pair) {
		files, err := certdir.Save(filepath.Join(g.dir, name), pair, g.ca)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(files.CA, bundle, 0o600))
	}
	for _, id := range []string{"n1", "n2", "n3"} {
		pair, err := g.ca.Node(id, []string{"127.0.0.1"}, pki.Days(90))
		require.NoError(t, err)
		save(id, pair)
	}
	pair, err := g.ca.Client("client", pki.Days(90))
	require.NoError(t, err)
	save("client", pair)

	require.NoError(t, os.Symlink(g.dir, i.link+".new"))
	require.NoError(t, os.Rename(i.link+".new", i.link))
	i.latest.Store(g)
}

// dial connects with a new certificate for an identity.
func (i *issuer) dial(ctx context.Context, address, identity string, protocols ...string) (net.Conn, error) {
	g := i.latest.Load()
	pair, err := g.ca.Client(identity, pki.Days(90))
	if err != nil {
		return nil, err
	}
	certificate, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: g.trusted, Certificates: []tls.Certificate{certificate}, NextProtos: protocols}
	return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", address)
}
