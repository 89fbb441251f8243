package supervisor

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
)

func TestReopenedServerKeepsItsPaths(t *testing.T) {
	for name, dir := range map[string]string{"given": "data", "default": ""} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			elsewhere := t.TempDir()
			t.Setenv("TMPDIR", ".")
			require.NoError(t, os.WriteFile("policy", []byte("identities: []\n"), 0o600))
			node := cluster.Config{DataDir: dir, Listen: "127.0.0.1:0", Voters: 1, BootstrapAlone: true}
			require.NoError(t, node.SetDefaults(t.Context(), ""))
			s, err := Open(server.Config{Node: node, PolicyFile: "policy", AuditFile: "audit"})
			require.NoError(t, err)
			require.NoError(t, s.Abort())
			if dir == "" {
				require.Equal(t, node.DataDir, s.config.Node.DataDir, "it no longer counts as the default")
			}

			t.Chdir(elsewhere)
			s.config.Node.Listen = node.Listen // another test might have taken the port
			for range 2 {
				again, err := openAgain(&s.config)
				require.NoError(t, err)
				require.NoError(t, again.Abort())
			}
			created, err := os.ReadDir(elsewhere)
			require.NoError(t, err)
			require.Empty(t, created)
		})
	}
}
