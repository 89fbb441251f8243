package isolate_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/plumbing/clientconfig"
	_ "github.com/lockd-io/lockd/test/kit/isolate"
)

const printVariable = "TEST_PRINT_SETTINGS"

// TestMain can print where a client would connect, and another program's configuration.
func TestMain(m *testing.M) {
	if os.Getenv(printVariable) == "" {
		m.Run()
		return
	}
	given, _ := clientconfig.FromEnvironment()
	c, err := clientconfig.Resolve(given, "")
	other, _ := os.ReadFile(filepath.Join(os.Getenv("XDG_CONFIG_HOME"), "other"))
	fmt.Printf("%v %s %v %s", c.Endpoints, c.Backend, err, other)
}

func TestOnlyATestChoosesTheCluster(t *testing.T) {
	config := t.TempDir()
	require.NoError(t, os.Mkdir(config+"/lockd", 0o700))
	require.NoError(t, os.WriteFile(config+"/lockd/client.json", []byte(`{"endpoints": ["file:1"]}`), 0o600))
	require.NoError(t, os.WriteFile(config+"/other", []byte("kept"), 0o600))
	const isolated, chosen = "[] this-test-names-no-cluster:// <nil> kept", "[variable:1]  <nil> kept"
	for name, c := range map[string]struct {
		args      []string
		inherited []string
		want      string
	}{
		"under go test":      {args: []string{"-test.v"}, want: isolated},
		"run directly":       {want: isolated},
		"a test's child":     {args: []string{"-test.v"}, inherited: os.Environ(), want: chosen},
		"as another program": {args: []string{"status"}, want: chosen},
	} {
		cmd := exec.Command(os.Args[0], c.args...)
		cmd.Env = append(c.inherited, printVariable+"=1", "HOME="+t.TempDir(), "GOCOVERDIR="+t.TempDir(),
			"XDG_CONFIG_HOME="+config, "LOCKD_CONFIG="+config+"/lockd", "LOCKD_ENDPOINTS=variable:1")
		out, err := cmd.Output()
		require.NoError(t, err, name)
		require.Equal(t, c.want, string(out), name)
	}
}
