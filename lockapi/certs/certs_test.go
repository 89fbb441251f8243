package certs_test

import (
	"crypto/tls"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/test/kit"
)

func newCA(t *testing.T) *pki.CA {
	t.Helper()
	a, err := pki.NewCA(pki.Days(10))
	require.NoError(t, err)
	return a
}

// openAsCA loads any certificate and key as a CA's.
func openAsCA(t *testing.T, p pki.Pair) (*pki.CA, error) {
	t.Helper()
	dir := t.TempDir()
	_, err := certdir.SaveCA(dir, &pki.CA{Pair: p})
	require.NoError(t, err)
	return certdir.OpenCA(dir)
}

// saved writes a certificate to files.
func saved(t *testing.T, a *pki.CA, p pki.Pair, err error) certs.Files {
	t.Helper()
	require.NoError(t, err)
	f, err := certdir.Save(t.TempDir(), p, a)
	require.NoError(t, err)
	return f
}

// A node refuses to start with a certificate that peers would reject, and explains why.
func TestOpenNode(t *testing.T) {
	a, other := newCA(t), newCA(t)
	now := time.Now()
	node := func(by *pki.CA, id, host string, valid pki.Period) certs.Files {
		p, err := by.Node(id, []string{host, "10.0.0.1"}, valid)
		return saved(t, by, p, err)
	}
	right, second := node(a, "n1", "n1.example", pki.Days(1)), node(a, "n1", "n1.example", pki.Days(1))
	client, err := a.Client("n1", pki.Days(1))
	theirs := node(other, "n1", "n1.example", pki.Days(1))
	for what, c := range map[string]struct {
		files certs.Files
		host  string
		want  string // a substring of the error, or "" for success
	}{
		"right":             {right, "n1.example", ""},
		"right, by address": {right, "10.0.0.1", ""},
		"no host to check":  {right, "", ""},
		"another host":      {right, "n2.example", "n2.example"},
		"another address":   {right, "10.0.0.2", "10.0.0.2"},
		"another node":      {node(a, "n2", "n1.example", pki.Days(1)), "n1.example", "for node n2, not for node n1"},
		"a client's":        {saved(t, a, client, err), "n1.example", "not for a node"},
		"expired": {node(a, "n1", "n1.example", pki.Period{From: now.AddDate(0, 0, -2), Until: now.AddDate(0, 0, -1)}),
			"n1.example", "has expired"},
		"not valid yet": {node(a, "n1", "n1.example", pki.Period{From: now.AddDate(0, 0, 1), Until: now.AddDate(0, 0, 2)}),
			"n1.example",
			"not valid before"},
		"another authority":  {certs.Files{right.CA, theirs.Cert, theirs.Key}, "n1.example", "not signed by"},
		"key of another":     {certs.Files{right.CA, right.Cert, second.Key}, "n1.example", "does not match"},
		"no key":             {certs.Files{right.CA, right.Cert, ""}, "n1.example", "all three"},
		"no file":            {certs.Files{right.CA + "x", right.Cert, right.Key}, "n1.example", "no such file"},
		"key as certificate": {certs.Files{right.Key, right.Cert, right.Key}, "n1.example", "no PEM certificate"},
	} {
		got, err := certs.OpenNode(nil, c.files, "n1", c.host)
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %v; want the error %q", what, err, c.want)
		}
		if err == nil {
			got.Close()
		}
	}
}

// A CA never overwrites files or issues certificates that outlive it, and only the owner can read
// keys. Among several CA certificates, the one that matches the key is used.
func TestCA(t *testing.T) {
	a, other := newCA(t), newCA(t)
	dir := t.TempDir()
	files, err := certdir.SaveCA(dir, a)
	require.NoError(t, err)
	if _, err := certdir.SaveCA(dir, other); err == nil || !strings.Contains(err.Error(), "exists") {
		t.Errorf("saved over another: %v", err)
	}
	if info, err := os.Stat(files.Key); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("got %v %v; want mode 0600", info, err)
	}
	if _, err := a.Client("x", pki.Days(11)); err == nil {
		t.Error("a certificate outlives its authority")
	}
	require.NoError(t, os.WriteFile(files.CA, append(append([]byte{}, other.Cert...), a.Cert...), 0o600))
	again, err := certdir.OpenCA(dir)
	require.NoError(t, err)
	p, err := again.Node("n1", []string{"localhost"}, pki.Days(1))
	f := saved(t, again, p, err)
	if _, err := openAsCA(t, p); err == nil {
		t.Error("a node is an authority")
	}
	require.NoError(t, os.WriteFile(f.CA, a.Cert, 0o600))
	if c, err := certs.OpenNode(nil, f, "n1", "localhost"); err != nil {
		t.Errorf("it has not signed by the key in its directory: %v", err)
	} else {
		c.Close()
	}
}

// Valid new files take effect. Invalid ones are logged and ignored.
func TestReload(t *testing.T) {
	a := newCA(t)
	p, err := a.Node("n1", []string{"localhost"}, pki.Days(1))
	f := saved(t, a, p, err)
	log := new(kit.LogBuffer)
	t.Chdir(filepath.Dir(f.Cert))
	relative := certs.Files{CA: filepath.Base(f.CA), Cert: filepath.Base(f.Cert), Key: filepath.Base(f.Key)}
	c, err := certs.OpenNode(slog.New(slog.NewTextHandler(log, nil)), relative, "n1", "localhost")
	require.NoError(t, err)
	defer c.Close()
	t.Chdir(t.TempDir()) // the paths keep their meaning
	inForce := func() string { return c.Accept(new(tls.ClientHelloInfo)).Certificates[0].Leaf.SerialNumber.String() }
	first := inForce()
	for _, step := range []struct{ id, says string }{{"n2", "for node n2, not for node n1"},
		{"n1", "loaded changed files"}} {
		next, err := a.Node(step.id, []string{"localhost"}, pki.Days(1))
		from := saved(t, a, next, err)
		for _, move := range [][2]string{{from.Cert, f.Cert}, {from.Key, f.Key}} {
			require.NoError(t, os.Rename(move[0], move[1]))
		}
		for deadline := time.Now().Add(time.Minute); !strings.Contains(log.String(),
			step.says); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("the log does not say %q", step.says)
			}
		}
		if left := time.Until(c.Until()); left < 23*time.Hour || left > 25*time.Hour {
			t.Errorf("a certificate for a day expires in %s", left)
		}
		if kept := inForce() == first; kept != (step.id == "n2") {
			t.Errorf("after a certificate for %s, the old one is in force: %v", step.id, kept)
		}
	}
}

// Other commands take the CA's certificate with --ca, so that is a likely mistake.
func TestOpenCAOfAFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	if _, err := certdir.OpenCA(file); err == nil || !strings.Contains(err.Error(), "specify the directory") {
		t.Errorf("got %v; want an error with %q", err, "specify the directory")
	}
}
