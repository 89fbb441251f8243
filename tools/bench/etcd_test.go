//go:build external

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/bench"
)

// A short run: both clusters start, the clients can lock, and no lock has two holders.
func TestEtcd(t *testing.T) {
	var out strings.Builder
	args := strings.Fields("-lockd ../../bin/lockd -rounds 1 -time 100ms -items 100")
	require.NoError(t, bench.Run(t.Context(), etcd, args, &out))
	for _, row := range []string{"256 clients", "one name", "etcdctl lock", "held key", "idle lease", "lockapi/etcd"} {
		if !strings.Contains(out.String(), row) {
			t.Errorf("no row %q", row)
		}
	}
	t.Log("\n", &out)
}
