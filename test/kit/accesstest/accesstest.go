// Package accesstest opens policies for tests.
package accesstest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/serving/access"
)

// Open returns an authorizer for a policy, and closes it when the test ends.
func Open(t testing.TB, policy string) *access.Authorizer {
	t.Helper()
	file := filepath.Join(t.TempDir(), "policy.yaml")
	require.NoError(t, os.WriteFile(file, []byte(policy), 0o600))
	authorizer, err := access.Open(access.Options{Policy: file})
	require.NoError(t, err)
	t.Cleanup(authorizer.Close)
	return authorizer
}
