//go:build external && linux

package runtimes

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// TestWorkerGuide runs the embedding guide's workers with only the files that are issued from a
// fleet key. Package matrix covers nodes that are really embedded.
func TestWorkerGuide(t *testing.T) {
	section := markdown.Read(t, "../../../docs/guide/embedding.md").Section("Add a Python or JavaScript worker")
	lockd, key, config := servers.Program(t), servers.KeyFile(t), filepath.Join(t.TempDir(), "worker")
	nodes := launcher.NewCluster(lockd, t.TempDir(), porttest.Addresses(t, 1), "--fleet-key-file", key)
	servers.Boot(t, nodes[0]).AwaitReady(t)
	kit.Run(t, lockd, "cert", "client", "--fleet-key-file", key, "--name", "worker", "--out", config,
		"--endpoints", nodes.Endpoints())
	for _, r := range sampleRunners() {
		tr := r.install(t, section.Sample(r.language), "LOCKD_CONFIG="+config)
		out, err := tr.shell(tr.command).CombinedOutput()
		require.NoError(t, err, string(out))
		require.Regexp(t, `^billing with token \d+\n$`, string(out))
	}
}
