package main

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/lockd/internal/serve"
)

// A node notifies systemd when it has started, even without its peers, when it has joined them, and
// when it stops, over both a path and an abstract socket. The test also covers --pprof.
func TestNotify(t *testing.T) {
	for name, nodes := range map[string]string{
		filepath.Join(t.TempDir(), "notify"): "1", fmt.Sprintf("@lockd-test-%d", os.Getpid()): "3",
	} {
		conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
		require.NoError(t, err)
		t.Setenv("NOTIFY_SOCKET", name)
		var log bytes.Buffer
		node, lines := lockdTo(t, &log, "serve", "--node-id", "a", "--data-dir", t.TempDir(), "--listen", "127.0.0.1:0",
			"--bootstrap-expect", nodes, "--bootstrap-wait=1ms", "--pprof", "127.0.0.1:0")
		heard := func() string {
			b := make([]byte, 100)
			_ = conn.SetReadDeadline(time.Now().Add(time.Minute))
			n, err := conn.Read(b)
			if err != nil {
				t.Fatalf("%s: got %v; want no error", name, err)
			}
			return string(b[:n])
		}
		if state := heard(); !strings.HasPrefix(state, "READY=1\nSTATUS=waiting") {
			t.Errorf("%s hears %q", name, state)
		}
		if nodes == "1" {
			if state := heard(); state != "STATUS=joined the cluster" {
				t.Errorf("%s hears %q", name, state)
			}
			if code, said := probe([]string{"serve", "--probe", "--listen",
				awaitLine(t, lines, "ready node=a listen=")}); code != 0 {
				t.Errorf("not ready after joining: %s", said)
			}
		}
		stopProgram(t, node, syscall.SIGTERM)
		if state := heard(); state != "STOPPING=1" {
			t.Errorf("%s hears %q", name, state)
		}
		_ = conn.Close()
		if !strings.Contains(log.String(), "/debug/pprof/") {
			t.Errorf("profiles are not served:\n%s", &log)
		}
	}
}

// --pprof must be on loopback, and NOTIFY_SOCKET a socket.
func TestServeRefusesBadAddresses(t *testing.T) {
	args := []string{"serve", "--node-id", "a", "--data-dir", t.TempDir(), "--listen", "127.0.0.1:0",
		"--bootstrap-expect", "1", "--bootstrap-wait=1ms"}
	out, err := exec.Command("lockd", append(args, "--pprof", "192.0.2.1:6060")...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "must be HOST:PORT on loopback") {
		t.Errorf("got %v\n%s\nwant a text with %q", err, out, "must be HOST:PORT on loopback")
	}
	t.Setenv("NOTIFY_SOCKET", "nonsense")
	out, err = exec.Command("lockd", args...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "only systemd should set it") {
		t.Errorf("got %v\n%s\nwant a text with %q", err, out, "only systemd should set it")
	}
}

// serve accepts the configuration in packaging/, and the systemd unit starts serve with it.
func TestPackaging(t *testing.T) {
	command := serve.Command()
	command.SetArgs([]string{"--config", "../../packaging/lockd.yaml", "--check", "--cluster-key-file", "missing"})
	command.SilenceErrors, command.SilenceUsage = true, true
	if err := command.Execute(); err == nil || !strings.HasPrefix(err.Error(), "--cluster-key-file: cannot open") {
		t.Errorf("only the key should be missing: %v", err)
	}
	set := 0
	command.Flags().Visit(func(*pflag.Flag) { set++ })
	set -= 2
	if set < 6 { // without --config and --check
		t.Errorf("packaging/lockd.yaml sets only %d flags", set)
	}
	unit := map[string]string{}
	file, err := os.Open("../../packaging/lockd.service")
	require.NoError(t, err)
	defer file.Close()
	text, err := io.ReadAll(file)
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		if key, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok && !strings.HasPrefix(key, "#") {
			unit[key] = value
		}
	}
	for key, want := range map[string]string{
		"Type": "notify", "ExecStart": "/usr/bin/lockd serve --config /etc/lockd/lockd.yaml", "Restart": "always",
		"StateDirectory": "lockd", "ProtectSystem": "strict", "NoNewPrivileges": "yes", "WantedBy": "multi-user.target",
	} {
		if unit[key] != want {
			t.Errorf("packaging/lockd.service: %s=%s, not %s", key, unit[key], want)
		}
	}
	if dir := command.Flags().Lookup("data-dir").Value.String(); dir != "/var/lib/"+unit["StateDirectory"] {
		t.Errorf("the data is in %s, which the unit does not make", dir)
	}
	config, err := os.ReadFile("../../packaging/lockd.yaml")
	require.NoError(t, err)
	if logs := unit["LogsDirectory"]; logs == "" || !bytes.Contains(config, []byte("audit-log: /var/log/"+logs+"/")) {
		t.Errorf("the sample audit log is not in the unit's LogsDirectory, %q", logs)
	}
}

// A node exits with 0 when its host shuts down, so no container may restart only after a failure.
func TestContainersRestartAfterReboot(t *testing.T) {
	policy := regexp.MustCompile(`(?m)(?:docker run .*--restart|^ *restart:) (\S+)`)
	for _, path := range []string{"../../docs/operate/install.md", "../../packaging/image/compose.yaml"} {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		all := policy.FindAllSubmatch(text, -1)
		wrong := func(m [][]byte) bool { return string(m[1]) != "unless-stopped" }
		if len(all) == 0 || slices.ContainsFunc(all, wrong) {
			t.Errorf("%s: got %q; want restart policies that also apply after exit 0", path, all)
		}
	}
}
