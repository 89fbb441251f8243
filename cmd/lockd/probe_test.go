package main

import (
	"bufio"
	"encoding/json"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/test/kit"
)

// Given a node's settings, --probe reports whether the node is ready, with or without TLS. It dials
// the listen address, not the advertised one, and touches no data.
func TestProbe(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	dir := t.TempDir()
	ca, own := filepath.Join(dir, "ca"), filepath.Join(dir, "own")
	for _, args := range [][]string{{"ca", "--out", ca},
		{"node", "--ca", ca, "--id", "a", "--host", "localhost", "--out", own}} {
		if out, err := exec.Command("lockd", append([]string{"cert"}, args...)...).CombinedOutput(); err != nil {
			t.Fatalf("got %v\n%s\nwant no error", err, out)
		}
	}
	secure := []string{"--tls-ca", filepath.Join(own, "ca.pem"), "--tls-cert", filepath.Join(own, "cert.pem"), "--tls-key",
		filepath.Join(own, "key.pem")}
	for name, more := range map[string][]string{"plain text": nil, "TLS": secure} {
		settings := append([]string{"serve", "--node-id", "a", "--data-dir", filepath.Join(t.TempDir(), "data"),
			"--advertise", "localhost:7600",
			"--bootstrap-expect", "1", "--bootstrap-wait=1ms", "--log-level", "error"}, more...)
		node, lines := lockd(t, append(settings, "--listen", "127.0.0.1:0")...)
		settings = append(settings, "--probe", "--listen", awaitLine(t, lines, "ready node=a listen="))
		if code, said := probe(settings); code != 0 || said != "ready\n" {
			t.Errorf("%s: got %d, %s; want code 0 and ready", name, code, said)
		}
		stopProgram(t, node, syscall.SIGTERM)
		if code, said := probe(settings); code != cli.ExitUnavailable {
			t.Errorf("%s, when the node has stopped: %d, %s", name, code, said)
		}
	}
}

// The node is running but not ready.
func TestProbeNotReady(t *testing.T) {
	t.Parallel()
	log, stderr := io.Pipe()
	lockdTo(t, stderr, "serve", "--node-id", "a", "--data-dir", t.TempDir(), "--listen", "127.0.0.1:0",
		"--bootstrap-expect", "3", "--log-format", "json")
	lines := bufio.NewScanner(log)
	var started struct{ Msg, Listen string }
	for started.Msg != "started" {
		if !lines.Scan() || json.Unmarshal(lines.Bytes(), &started) != nil {
			t.Fatalf("no start: %s", lines.Text())
		}
	}
	go func() { _, _ = io.Copy(io.Discard, log) }()
	if code, said := probe([]string{"serve", "--probe", "--listen", started.Listen}); code != cli.ExitUnavailable ||
		!strings.Contains(said, "not ready: ") {
		t.Errorf("got %d, %s; want ExitUnavailable and the reason", code, said)
	}
}

// probe runs the program with args and returns its exit code and output.
func probe(args []string) (code int, said string) {
	cmd := exec.Command("lockd", args...)
	out, _ := cmd.CombinedOutput()
	return cmd.ProcessState.ExitCode(), string(out)
}
