//go:build root

package system

import (
	"flag"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	_ "github.com/lockd-io/lockd/lockapi/etcd"
	_ "github.com/lockd-io/lockd/lockapi/local"
	_ "github.com/lockd-io/lockd/lockapi/mem"
	_ "github.com/lockd-io/lockd/lockapi/redis"
	_ "github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the documentation tables that tests check")

// TestBackends checks that one program prints the same output with five backend URLs, and that the
// table in testdata/capabilities.md matches each backend's capabilities.
func TestBackends(t *testing.T) {
	program := kit.Build(t, "github.com/lockd-io/lockd/examples/tour")
	t.Parallel()
	redis := redistest.Start(t, false).Address
	etcd := servers.StartEtcd(t, installed.AnyEtcd("etcd"), 1).Nodes.Endpoints()
	var first string
	table := "| URL | fair queues | fencing tokens | readers | semaphores | several at once | locks survive |\n" +
		"|---|---|---|---|---|---|---|\n"
	for _, url := range []string{
		"lockd://" + startCluster(t).endpoints(), "local://" + t.TempDir(), "redis://" + redis + "/0", "etcd://" + etcd,
		"mem://tour",
	} {
		out, err := exec.Command(program, url).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: got %v\n%s\nwant no error", url, err, out)
		}
		if first == "" {
			first = string(out)
			t.Logf("%s", out)
		}
		if string(out) != first {
			t.Errorf("got %s:\n%s\nwant %q", url, out, first)
		}
		backend, err := backend.Open(t.Context(), url)
		require.NoError(t, err)
		has := backend.Capabilities()
		table += row(url, has)
		assert.Equal(t, strings.HasPrefix(url, "lockd://"), has.Copies, "whether %s detects copied processes", url)
		assert.NoError(t, backend.Close())
	}
	markdown.Read(t, "testdata/capabilities.md").Table("URL", "fair queues").Check(table, *rewrite)
}

// Redis and etcd do not store when a hold began, so a stuck holder must not look like a new one.
func TestBackendsInventNoHoldingTime(t *testing.T) {
	t.Parallel()
	redis := redistest.Start(t, false).Address
	etcd := servers.StartEtcd(t, installed.AnyEtcd("etcd"), 1).Nodes.Endpoints()
	for _, url := range []string{"redis://" + redis, "etcd://" + etcd} {
		client, err := lockapi.Open(t.Context(), url, lockapi.Options{Label: "stuck"})
		require.NoError(t, err)
		_, err = client.Mutex("report").Acquire(t.Context())
		require.NoError(t, err)

		assert.NotRegexp(t, `\b0s\b`, mustLockd(t, "ls", "--backend", url))
		out, err := lockd(t.Context(), "run", "--backend", url, "--wait", "0", "report", "--", "true")
		require.Error(t, err)
		message := out + err.Error()
		assert.Contains(t, message, "held by stuck")
		assert.NotContains(t, message, "since")
		require.NoError(t, client.Close(t.Context()))
	}
}

// row returns a backend's row of the table.
func row(url string, c capability.Set) string {
	scheme, _, _ := strings.Cut(url, "://")
	cells := []string{"`" + scheme + "://`"}
	for _, has := range []bool{c.Fair, c.Fencing, c.Shared, c.Semaphores, c.Atomic} {
		cells = append(cells, map[bool]string{true: "yes", false: "no"}[has])
	}
	return "| " + strings.Join(append(cells, c.Survives.String()), " | ") + " |\n"
}
