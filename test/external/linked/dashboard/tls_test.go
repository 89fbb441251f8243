//go:build external

package dashboard

import (
	"crypto/tls"
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/servers"
)

// A home is a user's home directory, with a CA that the user's browser trusts, and a certificate
// for 127.0.0.1 in the folder n1.
type home struct {
	t   *testing.T
	dir string
}

// store is where Chromium looks for certificates.
const store = "sql:.pki/nssdb"

func newHome(t *testing.T) home {
	h := home{t, t.TempDir()}
	h.run(servers.Program(t), "cert", "ca", "--out", "ca")
	h.run(servers.Program(t), "cert", "node", "--ca", "ca", "--id", "n1", "--host", "127.0.0.1", "--out", "n1")
	h.run("mkdir", "-p", ".pki/nssdb", "profile/Default")
	h.run("certutil", "-d", store, "-N", "--empty-password")
	h.run("certutil", "-d", store, "-A", "-n", "lockd", "-t", "C,,", "-i", "n1/ca.pem")
	return h
}

func (h home) path(name string) string { return filepath.Join(h.dir, name) }

func (h home) run(program string, args ...string) {
	h.t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir = h.dir
	out, err := cmd.CombinedOutput()
	require.NoError(h.t, err, "%s (.ci/deps browser installs the tools): %s", program, out)
}

// open starts a browser that presents its client certificate without asking.
func (h home) open() *browser {
	require.NoError(h.t, os.WriteFile(h.path("profile/Default/Preferences"), []byte(`{"profile": {"content_settings":
		{"exceptions": {"auto_select_certificate": {"*,*": {"setting": {"filters": [{}]}}}}}}}`), 0o600))
	b := open(h.t, chromedp.Env("HOME="+h.dir), chromedp.UserDataDir(h.path("profile")))
	b.look(1280, "light")
	return b
}

// revokes revokes the only hold of the chosen lock.
func (b *browser) revokes() {
	b.t.Helper()
	b.click(`#lock tr:not(.gone) .danger`)
	b.click(`#ask .yes`)
	b.shows("#lock .facts", "Free")
}

// The certificate alone logs the operator in, under a policy.
func TestClientCertificate(t *testing.T) {
	h := newHome(t)
	h.run(servers.Program(t), "cert", "client", "--ca", "ca", "--name", "operator", "--out", "operator")
	h.run("openssl", "pkcs12", "-export", "-in", "operator/cert.pem", "-inkey", "operator/key.pem",
		"-passout", "pass:", "-out", "operator.p12")
	h.run("pk12util", "-d", store, "-i", "operator.p12", "-W", "")
	require.NoError(t, os.WriteFile(h.path("policy.yaml"), []byte(`identities:
  - name: operator
    certificates: [operator]
    rules: [{prefix: app/, rights: [acquire, release]}]
`), 0o600))
	c := start(t, 1, "--policy", h.path("policy.yaml"),
		"--tls-ca", h.path("n1/ca.pem"), "--tls-cert", h.path("n1/cert.pem"), "--tls-key", h.path("n1/key.pem"))
	c.parameters = fmt.Sprintf("?ca=%s&cert=%s&key=%s", h.path("n1/ca.pem"), h.path("operator/cert.pem"),
		h.path("operator/key.pem"))
	c.hold(c.client("anna"), "app/deploy")
	b := h.open()
	b.visit("https://" + c.endpoints[0] + "/ui#lock=app%2Fdeploy")
	b.recovers()
	b.shows("#filtered", "that operator may read")
	b.shows("#lock tbody", "anna")
	b.screenshot("client-certificate")
	b.revokes()
	require.Empty(t, b.said())
}

// The proxy changes the scheme and the host, and keeps the browser's connection open while the node
// is paused.
func TestProxyThatEndsTLS(t *testing.T) {
	h := newHome(t)
	node := servers.StartLockd(t, 1).Nodes[0]
	c := &testCluster{t: t, endpoints: []string{node.Address}}
	c.hold(c.client("anna"), "app/deploy")
	certificate, err := tls.LoadX509KeyPair(h.path("n1/cert.pem"), h.path("n1/key.pem"))
	require.NoError(t, err)
	proxy := httptest.NewUnstartedServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: node.Address})
		r.SetXForwarded()
	}})
	proxy.TLS, proxy.EnableHTTP2 = &tls.Config{Certificates: []tls.Certificate{certificate}}, true
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	b := h.open()
	b.visit(proxy.URL + "/ui#lock=app%2Fdeploy")
	b.recovers()
	b.shows("#lock tbody", "anna")
	b.screenshot("proxy")
	b.revokes()
	require.Empty(t, b.said())
	require.NoError(t, node.Pause())
	b.doubts("n1 does not respond")
	b.screenshot("proxy-frozen")
	node.Signal(syscall.SIGCONT)
	b.recovers()
}
