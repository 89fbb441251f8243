package serve

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/server"
)

// inKeyDir changes to a directory with the key files a and b.
func inKeyDir(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"a", "b"} {
		require.NoError(t, os.WriteFile(name, []byte(strings.Repeat(name, 32)), 0o600))
	}
}

func validated(t *testing.T, line string) *serveFlags {
	t.Helper()
	f := parsed(t, line)
	require.NoError(t, f.validate(new(serveFlags)), line)
	return f
}

func TestFleetKeyIsEnoughOffLoopback(t *testing.T) {
	inKeyDir(t)
	c := validated(t, "--listen 192.0.2.1:7600 --fleet-key-file a --insecure").secured(server.Config{})
	require.EqualValues(t, 'a', c.Key[0], "the node is unprotected")
	c = validated(t, "--listen 192.0.2.1:7600 --fleet-key-file a --cluster-key-file b").secured(server.Config{})
	require.EqualValues(t, 'a', c.Key[0], "the node is unprotected")
	require.EqualValues(t, 'b', c.Node.ClusterKey[0], "the cluster key is ignored")
	for line, want := range map[string]string{
		"--fleet-name prod":                         "but not its key",
		"--fleet-key-file a --tls-ca ca.pem":        "not both",
		"--fleet-key-file missing":                  "no such file",
		"--insecure --fleet-key-file " + os.DevNull: "0 bytes",
	} {
		if err := parsed(t, line).validate(new(serveFlags)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
}

// A restart is safe only within one step of a rotation.
func TestFleetKeyChangeIsJudged(t *testing.T) {
	inKeyDir(t)
	steps := []string{"a", "a --fleet-other-key-file b", "b --fleet-other-key-file a", "b"}
	for i, was := range steps {
		running := validated(t, "--fleet-key-file "+was)
		for j, now := range steps {
			change := running.breakingChange(validated(t, "--fleet-key-file "+now))
			if safe := max(i-j, j-i) <= 1; safe != (change == "") {
				t.Errorf("from %s to %s: %q", was, now, change)
			}
		}
		for _, line := range []string{"", "--fleet-name other --fleet-key-file " + was} {
			require.NotEmpty(t, running.breakingChange(validated(t, line)), "counts as safe: "+line)
		}
	}
}
