package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// A node and the client commands need nothing but the key, and never print it.
func TestFleetKeyAlone(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	const key = "0123456789abcdef-k3yk3y-0123456789abcdef"
	dir, address := t.TempDir(), porttest.Address(t)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "key"), []byte(key+"\n"), 0o600))
	command := func(variables, line string) *exec.Cmd {
		c := exec.Command("lockd", strings.Fields(line)...)
		c.Dir = dir
		c.Env = append(os.Environ(), strings.Fields(variables+" LOCKD_ENDPOINTS="+address+" XDG_STATE_HOME="+dir)...)
		return c
	}
	const variables, flags = "LOCKD_FLEET_NAME=prod LOCKD_FLEET_KEY=" + key, " --fleet-key-file key --fleet-name prod"
	serve := "serve --node-id a --data-dir data --bootstrap-expect 1 --bootstrap-wait 1ms --log-level debug --listen " +
		address
	var log kit.LogBuffer
	node := command("", serve+flags)
	node.Stderr = &log
	_, lines := program(t, node)
	awaitLine(t, lines, "ready node=a")
	for _, c := range []struct {
		variables, line string
		code            int
		want            string
	}{
		{variables, "status", 0, "leader"},
		{"", "ls" + flags, 0, ""},
		{variables, "top --json", 0, "leader"},
		{variables, "sessions", 0, ""},
		{variables, "doctor", 0, "All is well"},
		{variables, serve + " --probe", 0, "ready"},
		{variables, "run a -- lockd show a", 0, "held by"},
		{variables, "bench --processes 2 --duration 100ms --warmup 0", 0, ""},
		{"", "run" + flags + " a -- env", 0, "LOCKD_FLEET_KEY_FILE=/"},
		{"LOCKD_FLEET_KEY=overridden", "run" + flags + " a -- lockd show a", 0, "held by"},
		{"", "status", cli.ExitUnavailable, "set LOCKD_FLEET_KEY or --fleet-key-file"},
		{"", "doctor", cli.ExitUnavailable, "set LOCKD_FLEET_KEY or --fleet-key-file"},
		{variables, "status --fleet-name staging", cli.ExitUnavailable, "the fleet's key or name differs"},
		{variables + "x", "doctor", cli.ExitUnavailable, "the fleet's key or name differs"},
		{variables, "ls --ca ca.pem", cli.ExitUsage, "not both"},
		{"", "ls --backend lockd://" + address + flags, cli.ExitUsage, "are for --endpoints"},
	} {
		client := command(c.variables, c.line)
		out, _ := client.CombinedOutput()
		code, text := client.ProcessState.ExitCode(), string(out)
		if code != c.code || !strings.Contains(text, c.want) || strings.Contains(text, "k3yk3y") ||
			strings.Contains(text, "no command has a flag") {
			t.Errorf("%s: exit code %d, want %d and %q:\n%s", c.line, code, c.code, c.want, text)
		}
	}
	stopProgram(t, node, syscall.SIGTERM)
	require.NotContains(t, log.String(), "k3yk3y", "the node has logged the key")
}
