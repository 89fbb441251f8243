//go:build external

package stores

import (
	"net"
	"os/exec"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// On Kvrocks, SET NX would take a name that lockd holds as shared. A run is refused, whether the
// lock is free or not, and does not wait as for an outage.
func TestKvrocksIsRefused(t *testing.T) {
	address := porttest.Address(t)
	_, port, _ := net.SplitHostPort(address)
	server := exec.CommandContext(t.Context(), "kvrocks", "--port", port, "--dir", t.TempDir())
	require.NoError(t, server.Start(), "see the package comment")
	t.Cleanup(func() { _ = server.Wait() })
	client := redis.NewClient(&redis.Options{Addr: address})
	defer client.Close()
	kit.WaitFor(t, "Kvrocks responds", func() bool { return client.Set(t.Context(), "held", "theirs", 0).Err() == nil })

	run := storetest.Runner(t, servers.Program(t), "redis://"+address)
	for _, name := range []string{"free", "held"} {
		code, _, log := run("--wait", "0", name, "--", "true")
		assert.Equal(t, 64, code, log)
		assert.Contains(t, log, "kvrocks_version")
	}
}
