package remote

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/test/bufconn"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/plumbing/certdir"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport"
)

func TestLongRunningClientWarnsAndPresentsItsRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, err := pki.NewCA(pki.Days(999))
		require.NoError(t, err)
		save := func(pair pki.Pair, err error) certs.Files {
			require.NoError(t, err)
			files, err := certdir.Save(t.TempDir(), pair, ca)
			require.NoError(t, err)
			return files
		}
		own, err := certs.OpenNode(nil, save(ca.Node("n1", []string{"a"}, pki.Days(99))), "n1", "")
		require.NoError(t, err)
		defer own.Close()
		pipe := bufconn.Listen(1 << 16)
		port := transport.NewPort(pipe, transport.Options{Credentials: own})
		t.Cleanup(func() { _ = port.Close() })
		serveAlone(t, port.Listener(transport.GRPC))

		until := time.Now().Add(30*24*time.Hour + time.Minute)
		files := save(ca.Client("app", pki.Period{From: until.AddDate(-1, 0, 0), Until: until}))
		b := openInMemory(t, pipe, Options{TLS: files})
		newClient := func() (warnings func() int) {
			var log kit.LogBuffer
			client, err := lockapi.New(b, lockapi.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
			require.NoError(t, err)
			t.Cleanup(func() { _ = client.Close(context.Background()) })
			synctest.Wait()
			return func() int { return strings.Count(log.String(), "the certificate of this client expires") }
		}
		first := newClient()
		assert.Zero(t, first())
		pass(3 * time.Minute)
		assert.Equal(t, 1, first())
		assert.Equal(t, 1, newClient()())

		link, year := b.responsiveLink(), pki.Days(365)
		renewed, err := ca.Client("app", year)
		require.NoError(t, err)
		replaceFile(t, files.Cert, string(renewed.Cert))
		replaceFile(t, files.Key, string(renewed.Key))
		pass(2 * time.Minute)
		assert.Zero(t, newClient()())
		seen := port.ClientCertificates()
		require.Len(t, seen, 1, "the node has not seen the renewal")
		require.WithinDuration(t, year.Until, seen[0].Until, 0, "the node has not seen the renewal")
		require.NotNil(t, link, "the link was replaced")
		require.Same(t, link, b.responsiveLink(), "the link was replaced")
	})
}
