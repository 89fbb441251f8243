package serve

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// checked returns the error of "lockd serve --check", with more flags and a configuration file.
func checked(t *testing.T, line, file string) error {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("yaml", []byte("node-id: n1\nlisten: 127.0.0.1:1\n"+file), 0o600))
	require.NoError(t, os.WriteFile("policy", []byte("identities: []\n"), 0o600))
	if !strings.Contains(line+file, "data-dir") {
		line += " --data-dir=d"
	}
	command := Command()
	command.SetArgs(strings.Fields("--check --config=yaml " + line))
	command.SetOut(io.Discard)
	command.SetErr(io.Discard)
	return command.Execute()
}

func TestEmptySettings(t *testing.T) {
	for _, name := range strings.Fields("policy tls-ca cluster-key-file fleet-key-file audit-log data-dir join") {
		assert.ErrorContains(t, checked(t, "--"+name+"=", ""), "--"+name+" has no value")
		for _, value := range []string{"", `""`, `" "`, "null", "~", "[null]"} {
			assert.ErrorContains(t, checked(t, "", name+": "+value), "yaml:3: "+name+" has no value", value)
		}
	}
	assert.ErrorContains(t, checked(t, "--config=", ""), "--config has no value")
	assert.ErrorContains(t, checked(t, "", "policy: []"), "policy has no value")
	assert.ErrorContains(t, checked(t, "", "data-dir: ~/lockd"), "only a shell expands ~")
	assert.ErrorContains(t, checked(t, "--data-dir=~", ""), "only a shell expands ~")

	assert.NoError(t, checked(t, "--join=127.0.0.1:1 --join=", ""))
	assert.NoError(t, checked(t, "", "join: []"))
	assert.NoError(t, checked(t, "--policy=policy", "policy:"))
}

func TestEmptyVariables(t *testing.T) {
	for _, c := range []struct {
		variable, line string
		refused        bool
	}{
		{"LOCKD_POLICY", "", true},
		{"LOCKD_POLICY", "--insecure", true},
		{"LOCKD_POLICY", "--policy=policy", false},
		{"LOCKD_TLS_CERT", "", true},
		{"LOCKD_TLS_CERT", "--insecure", false},
		{"LOCKD_FLEET_KEY", "", false},
		{"LOCKD_CLUSTER_KEY_FILE", "", true},
		{"LOCKD_ADVERTISE", "", false},
	} {
		t.Run(c.variable+c.line, func(t *testing.T) {
			t.Setenv(c.variable, "")
			if err := checked(t, c.line, ""); c.refused {
				assert.ErrorContains(t, err, c.variable+" is set but empty")
			} else {
				assert.NoError(t, err)
			}
		})
	}
}
