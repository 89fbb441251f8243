//go:build external

package stores

import (
	"crypto/tls"
	"crypto/x509"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// reloadTime exceeds the two seconds within which a client notices a changed file.
const reloadTime = 3 * time.Second

// An authority issues the TLS files of the client, the nodes n1 to n3, and any other server.
type authority struct {
	t    *testing.T
	ca   *pki.CA
	link string // to the current directory, as in a Kubernetes volume
}

func newAuthority(t *testing.T) *authority {
	a := &authority{t: t, ca: newCA(t), link: filepath.Join(t.TempDir(), "tls")}
	a.issue(a.ca, a.ca)
	return a
}

func newCA(t *testing.T) *pki.CA {
	ca, err := pki.NewCA(pki.Days(365))
	require.NoError(t, err)
	return ca
}

// issue replaces all files in one step.
func (a *authority) issue(by *pki.CA, trusted ...*pki.CA) {
	var bundle []byte
	for _, ca := range trusted {
		bundle = append(bundle, ca.Cert...)
	}
	dir := a.t.TempDir()
	for _, name := range []string{"client", "server", "n1", "n2", "n3"} {
		pair, err := by.Node(name, []string{"127.0.0.1"}, pki.Days(90))
		if name == "client" {
			pair, err = by.Client(name, pki.Days(90))
		}
		require.NoError(a.t, err)
		files, err := certdir.Save(filepath.Join(dir, name), pair, by)
		require.NoError(a.t, err)
		writeFile(a.t, files.CA, bundle)
	}
	require.NoError(a.t, os.Symlink(dir, a.link+".new"))
	require.NoError(a.t, os.Rename(a.link+".new", a.link))
}

func (a *authority) files(name string) certs.Files {
	dir := filepath.Join(a.link, name)
	return certs.Files{CA: dir + "/ca.pem", Cert: dir + "/cert.pem", Key: dir + "/key.pem"}
}

// query returns the client's files as URL parameters.
func (a *authority) query() string {
	f := a.files("client")
	return url.Values{"ca": {f.CA}, "cert": {f.Cert}, "key": {f.Key}}.Encode()
}

// config returns the client's current files, without using the loader that is being tested.
func (a *authority) config() *tls.Config {
	f := a.files("client")
	pair, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	require.NoError(a.t, err)
	bundle, err := os.ReadFile(f.CA)
	require.NoError(a.t, err)
	roots := x509.NewCertPool()
	require.True(a.t, roots.AppendCertsFromPEM(bundle))
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}
}

// rotate replaces the CA in the three steps of docs/operate/access.md, and checks that the old
// files have stopped working.
func (a *authority) rotate(s store) {
	old, next := a.config(), newCA(a.t)
	step := func(by *pki.CA, trusted ...*pki.CA) {
		s.reload(func() {
			a.issue(by, trusted...)
			time.Sleep(reloadTime)
		})
	}
	step(a.ca, a.ca, next)
	step(next, a.ca, next)
	step(next, next)
	a.ca = next

	u, err := url.Parse(s.url())
	require.NoError(a.t, err)
	for address := range strings.SplitSeq(u.Host, ",") {
		_, err := (&tls.Dialer{Config: old}).DialContext(a.t.Context(), "tcp", address)
		require.ErrorAs(a.t, err, new(x509.UnknownAuthorityError), "%s, with the old files", address)
	}
}
