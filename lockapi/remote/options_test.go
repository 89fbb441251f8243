package remote

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/certs"
)

func TestConfiguredCredentialsAreUsed(t *testing.T) {
	authority, err := pki.NewCA(pki.Days(2))
	require.NoError(t, err)
	pair, err := authority.Client("ops", pki.Days(1))
	require.NoError(t, err)
	files, err := certdir.Save(t.TempDir(), pair, authority)
	require.NoError(t, err)
	token := filepath.Join(t.TempDir(), "token")
	replaceFile(t, token, "secret")
	for name, value := range map[string]string{
		"ENDPOINTS": "127.0.0.1:1", "BACKEND": "", "CA": files.CA, "CERT": files.Cert, "KEY": files.Key,
		"AUTH_TOKEN_FILE": token, "ENDPOINTS_ONLY": "true",
	} {
		t.Setenv("LOCKD_"+name, value)
	}
	options := func() []any {
		b, err := openConfigured(t.Context())
		require.NoError(t, err)
		require.NoError(t, b.Close())
		o := b.(*Backend).options
		return []any{o.TLS, o.AuthTokenFile, o.Spread, o.EndpointsOnly}
	}
	assert.Equal(t, []any{files, token, false, true}, options())
	t.Setenv("LOCKD_ENDPOINTS", "")
	t.Setenv("LOCKD_BACKEND", "lockd://127.0.0.1:1?spread=1")
	assert.Equal(t, []any{certs.Files{}, token, true, true}, options())
}

// The empty URL opens the configured one, and only one of the two calls must add its prefix.
func TestConfiguredBackendFailsWithOnePrefix(t *testing.T) {
	t.Setenv("LOCKD_ENDPOINTS", "")
	t.Setenv("LOCKD_BACKEND", "lockd://127.0.0.1:1?unknown=1")
	_, err := backend.Open(t.Context(), "")
	require.ErrorIs(t, err, backend.ErrInvalid)
	assert.Equal(t, 1, strings.Count(err.Error(), "lockapi: open"), err)
}

func TestFilesAndCredentialsConflict(t *testing.T) {
	own, err := certs.Fleet{Key: []byte(strings.Repeat("a", 32))}.Client("me")
	require.NoError(t, err)
	_, err = Open([]string{"127.0.0.1:1"}, Options{TLS: certs.Files{CA: "ca.pem"}, Credentials: own})
	require.ErrorContains(t, err, "either TLS or Credentials")
}
