package remote

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
)

// Without encryption, an auth token is only sent to this host. A file without one fails
// immediately.
func TestPlaintextAuthTokenStaysLocal(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	for _, c := range []struct{ token, endpoint, want string }{
		{"t", "127.0.0.1:1", ""}, {"t", "[::1]:1", ""}, {"t", "localhost:1", ""},
		{"t", "192.0.2.1:1", "unencrypted"}, {"t", "0.0.0.0:1", "unencrypted"},
		{"", "127.0.0.1:1", "contains no auth token"}, {"two words", "127.0.0.1:1", "contains no auth token"},
		{"line\r\nbreak", "127.0.0.1:1", "contains no auth token"},
	} {
		require.NoError(t, os.WriteFile(file, []byte(c.token+"\n"), 0o600))
		b, err := Open([]string{c.endpoint}, Options{AuthTokenFile: file})
		if err == nil {
			_ = b.Close()
		}
		if (err == nil) != (c.want == "") ||
			err != nil && (!errors.Is(err, lockapi.ErrInvalid) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%q to %s: %v", c.token, c.endpoint, err)
		}
	}
	_, err := Open([]string{"127.0.0.1:1"}, Options{AuthTokenFile: file + "x"})
	assert.ErrorIs(t, err, lockapi.ErrInvalid, "a missing file")
}
