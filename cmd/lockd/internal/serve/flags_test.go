package serve

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIneffectiveFlagsAreRejected(t *testing.T) {
	file := filepath.Join(t.TempDir(), "lockd.yaml")
	require.NoError(t, os.WriteFile(file, []byte("insecure: true\n---\npolicy: policy.yaml\n"), 0o600))
	for flags, want := range map[string]string{
		"--await-backup":     "bootstrap-expect",
		"--probe":            "one at a time",
		"--config " + file:   "first YAML document",
		"--mirror redis://x": "needs --publish",
		"--publish a --mirror redis://x?db=1&db=2":        "repeated",
		"--publish a --mirror redis://x?mode=cluster":     "one master",
		"--publish a --mirror redis://x,y,z?mode=redlock": "one master",
		"--publish a --mirror redis://x?prefix=a":         "always begin with lockd:",
		"--publish a --mirror redis://x?pool_size=1":      "the mirror sets it",
	} {
		command := Command()
		command.SetOut(io.Discard)
		command.SetErr(io.Discard)
		command.SetArgs(strings.Fields("--check --node-id a --data-dir d --listen 127.0.0.1:1 " + flags))
		if err := command.Execute(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", flags, err, want)
		}
	}
}
