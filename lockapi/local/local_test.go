//go:build linux || darwin

package local_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/local"
	"github.com/lockd-io/lockd/lockapi/plumbing/leased"
	"github.com/lockd-io/lockd/test/backendtest"
	"github.com/lockd-io/lockd/test/kit/leaktest"
)

func TestMain(m *testing.M) {
	if role := os.Getenv(roleVar); role != "" {
		if err := childMain(role); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	leaktest.Main(m)
}

func open(t *testing.T, dir string) *local.Backend {
	t.Helper()
	b, err := local.Open(t.Context(), dir)
	require.NoError(t, err)
	t.Cleanup(func() {
		assert.NoError(t, b.Close())
	})
	return b
}

func TestContract(t *testing.T) {
	checkContract(t.Context(), t)
}

func TestContractOfLeasedSessions(t *testing.T) {
	checkContract(leased.Sessions(t.Context()), t)
}

func checkContract(ctx context.Context, t *testing.T) {
	// The contract is the newest level's.
	url := fmt.Sprintf("local://%s?level=%d&ephemeral=true", t.TempDir(), api.LevelLatest)
	backendtest.Run(t, func(t *testing.T) backend.Backend {
		b, err := backend.Open(ctx, url)
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, b.Close()) })
		return b
	})
}

// A directory that cannot be shared is rejected with the reason, and left unchanged.
func TestDirectories(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, []byte("x"), 0o600))
	other := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(other, "control"), []byte("something else"), 0o600))
	for _, test := range []struct{ url, says string }{
		{"local://host/locks", "local:///DIRECTORY"},
		{"local:///locks?ttl=1", "local:///DIRECTORY"},
		{"local://", "local:///DIRECTORY"},
		{"local://" + file, "is a file"},
		{"local://" + file + "/below", file + " is a file"},
		{"local://" + other, "or from another program"},
		{"local://" + filepath.Dir(file), "has other files, such as file"},
		{"local:///proc/locks", ""},
	} {
		c, err := lockapi.Open(t.Context(), test.url, lockapi.Options{})
		if err == nil || !strings.Contains(err.Error(), test.says) || test.says != "" && !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("%s: got %v; want an error with %q", test.url, err, test.says)
		}
		if err == nil {
			_ = c.Close(t.Context())
		}
	}
	_, err := local.Open(t.Context(), "locks")
	assert.ErrorIs(t, err, lockapi.ErrInvalid, "a relative path")
	if text, err := os.ReadFile(filepath.Join(other, "control")); err != nil ||
		!strings.HasPrefix(string(text), "something else") {
		t.Errorf("the file was changed: %q, %v", text, err)
	}
}
