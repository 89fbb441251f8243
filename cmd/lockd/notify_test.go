package main

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/lockd/internal/serve"
	"github.com/lockd-io/lockd/jepsen/systemtest/assert"
	"github.com/lockd-io/lockd/jepsen/systemtest/require"
)

// A node notifies systemd once it is ready, not earlier, and when it stops, over both a path and an
// abstract socket. The test also covers --pprof.
func TestNotify(t *testing.T) {
	for _, name := range []string{filepath.Join(t.TempDir(), "notify"), fmt.Sprintf("@lockd-test-%d", os.Getpid())} {
		conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
		require.NoError(t, err)
		t.Setenv("NOTIFY_SOCKET", name)
		var log bytes.Buffer
		node, lines := lockdTo(t, &log, "serve", "--node-id", "a", "--data-dir", t.TempDir(), "--listen", "127.0.0.1:0",
			"--bootstrap-expect", "1", "--pprof", "127.0.0.1:0")
		heard := func() string {
			b := make([]byte, 100)
			_ = conn.SetReadDeadline(time.Now().Add(30 * time.Second))
			n, err := conn.Read(b)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			return string(b[:n])
		}
		if state := heard(); state != "READY=1" {
			t.Errorf("%s hears %q", name, state)
		}
		address := awaitLine(t, lines, "ready node=a listen=")
		answer, err := http.Get("http://" + address + "/readyz")
		if err != nil || answer.StatusCode != http.StatusOK {
			t.Errorf("not ready after READY=1: %v, %v", answer, err)
		} else {
			_ = answer.Body.Close()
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
		"--bootstrap-expect", "1"}
	out, err := exec.Command("lockd", append(args, "--pprof", "192.0.2.1:6060")...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "must be HOST:PORT on loopback") {
		t.Errorf("%v\n%s", err, out)
	}
	t.Setenv("NOTIFY_SOCKET", "nonsense")
	out, err = exec.Command("lockd", args...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "only systemd should set it") {
		t.Errorf("%v\n%s", err, out)
	}
}

// serve accepts the configuration in packaging/, and the systemd unit starts serve with it.
func TestPackaging(t *testing.T) {
	command := serve.Command()
	assert.NoError(t, fromFile(command.Flags(), "../../packaging/lockd.yaml"))
	set := 0
	command.Flags().Visit(func(*pflag.Flag) { set++ })
	if set < 6 {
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
		"Type": "notify", "ExecStart": "/usr/bin/lockd serve --config /etc/lockd/lockd.yaml", "Restart": "on-failure",
		"StateDirectory": "lockd", "ProtectSystem": "strict", "NoNewPrivileges": "yes", "WantedBy": "multi-user.target",
	} {
		if unit[key] != want {
			t.Errorf("packaging/lockd.service: %s=%s, not %s", key, unit[key], want)
		}
	}
	if dir := command.Flags().Lookup("data-dir").Value.String(); dir != "/var/lib/"+unit["StateDirectory"] {
		t.Errorf("the data is in %s, which the unit does not make", dir)
	}
}
