package certs_test

import (
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
)

const day = 24 * time.Hour

// Warnings escalate 30, 7 and 1 days before expiry, and at expiry. A one-day certificate warns only
// in its last third.
func TestExpiring(t *testing.T) {
	if text, step := (*certs.Credentials)(nil).Expiring(time.Now()); text != "" || step != 0 {
		t.Errorf("got %v, %v; want no warning", text, step)
	}
	for _, c := range []struct {
		life, left time.Duration
		step       int
		says       string
	}{
		{365 * day, 31 * day, 0, ""},
		{365 * day, 29 * day, 1, "expires at"},
		{365 * day, 6 * day, 2, "expires at"},
		{365 * day, day / 2, 3, "expires at"},
		{365 * day, -time.Hour, 4, "has expired"},
		{day, day / 2, 0, ""},
		{day, day / 4, 3, "expires at"},
	} {
		authority, err := pki.NewCA(pki.Days(1000))
		require.NoError(t, err)
		now := time.Now()
		valid := pki.Period{From: now.Add(-time.Hour), Until: now.Add(c.life)}
		pair, err := authority.Node("n1", []string{"127.0.0.1"}, valid)
		require.NoError(t, err)
		files, err := certdir.Save(t.TempDir()+"/files", pair, authority)
		require.NoError(t, err)
		own, err := certs.OpenNode(slog.New(slog.DiscardHandler), files, "n1", "")
		require.NoError(t, err)
		t.Cleanup(own.Close)
		text, step := own.Expiring(now.Add(c.life - c.left))
		if step != c.step || !strings.Contains(text, c.says) || (text == "") != (c.says == "") {
			t.Errorf("%v of %v left: %d, %q", c.left, c.life, step, text)
		}
		client, err := certs.OpenClient(nil, files)
		require.NoError(t, err)
		t.Cleanup(client.Close)
		if text, step := client.Expiring(now.Add(c.life - c.left)); step != c.step || !strings.Contains(text, c.says) {
			t.Errorf("a client with %v of %v left: %d, %q", c.left, c.life, step, text)
		}
	}
}

// A CA is judged by its own lifetime, even if what it has issued is not due.
func TestExpiringCA(t *testing.T) {
	now := time.Now()
	old, err := pki.NewCA(pki.Period{From: now.Add(-3000 * day), Until: now.Add(20 * day)})
	require.NoError(t, err)
	pair, err := old.Node("n1", nil, pki.Days(1))
	require.NoError(t, err)
	files, err := certdir.Save(t.TempDir(), pair, old)
	require.NoError(t, err)
	warns := func(c *certs.Credentials, err error) bool {
		require.NoError(t, err)
		defer c.Close()
		text, _ := c.Expiring(now)
		return strings.HasPrefix(text, "the CA certificate")
	}
	require.True(t, warns(certs.OpenNode(nil, files, "n1", "")), "a node does not warn")
	require.True(t, warns(certs.OpenClient(nil, files)), "a client does not warn")
	require.True(t, warns(certs.OpenClient(nil, certs.Files{CA: files.CA})), "a client with a token does not warn")

	next, err := pki.NewCA(pki.Days(3000))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(files.CA, append(next.Cert, old.Cert...), 0o600))
	require.True(t, warns(certs.OpenNode(nil, files, "n1", "")), "a node that depends on the old CA does not warn")
	require.False(t, warns(certs.OpenClient(nil, certs.Files{CA: files.CA})), "a client warns although it has the new CA")
}
