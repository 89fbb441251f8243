package fleet

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
)

// issueFiles returns the credentials that lockd cert client would write for a fleet's key.
func issueFiles(t *testing.T, key []byte) *certs.Credentials {
	t.Helper()
	all, err := pki.FleetCAs("", key)
	require.NoError(t, err)
	issued, trusted, err := pki.FleetClient(all, "worker", "acquire", pki.Always())
	require.NoError(t, err)
	write := func(text []byte) string {
		name := filepath.Join(t.TempDir(), "file.pem")
		require.NoError(t, os.WriteFile(name, text, 0o600))
		return name
	}
	credentials, err := certs.OpenClient(nil,
		certs.Files{CA: write(trusted), Cert: write(issued.Cert), Key: write(issued.Key)})
	require.NoError(t, err)
	t.Cleanup(credentials.Close)
	return credentials
}

func TestPrivateReplicaSaysWhatToSet(t *testing.T) {
	t.Parallel()
	var log kit.LogBuffer
	r, err := Open(t.Context(), Config{Alone: true, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	require.NoError(t, err)
	defer r.Close(context.Background())
	address := r.node.Server().Addr().String()
	keyed, err := certs.Fleet{Key: []byte(testKey)}.Client("worker")
	require.NoError(t, err)
	marked, err := (&Config{Alone: true}).keys().Client("worker")
	require.NoError(t, err)
	for name, credentials := range map[string]*certs.Credentials{
		"no TLS": nil, "a key": keyed, "files": issueFiles(t, []byte(testKey)), "another private key": marked,
	} {
		t.Run(name, func(t *testing.T) {
			b, err := remote.Open([]string{address}, remote.Options{Credentials: credentials})
			require.NoError(t, err)
			defer b.Close()
			var why error
			kit.WaitFor(t, "a refusal", func() bool {
				why = b.Diagnose()
				unreached, ok := errors.AsType[*remote.UnreachedError](why)
				return ok && unreached.Refused()
			})
			assert.EqualError(t, why, "cannot connect to a node at "+address+": "+pki.AloneRefusal)
		})
	}
	// On a busy host, a reset overtakes those clients' alerts. This connection stays open.
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
	require.NoError(t, err)
	defer conn.Close()
	distrusting := &tls.Config{ServerName: "127.0.0.1", RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS13}
	require.Error(t, tls.Client(conn, distrusting).HandshakeContext(t.Context()))
	kit.WaitFor(t, "the replica's own warning", func() bool { return strings.Contains(log.String(), "set Key") })
	assert.NotContains(t, log.String(), "retired key")
}
