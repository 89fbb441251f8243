//go:build external

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/bench"
)

// A short run: both services start, and both libraries can lock.
func TestPython(t *testing.T) {
	var out strings.Builder
	args := strings.Fields("-lockd ../../bin/lockd -source ../../clients/python/src -rounds 1 -time 200ms")
	require.NoError(t, bench.Run(t.Context(), python, args, &out))
	for _, row := range []string{"1 thread", "a name each", "sleep=0.001"} {
		if !strings.Contains(out.String(), row) {
			t.Errorf("no row %q", row)
		}
	}
	t.Log("\n", &out)
}
