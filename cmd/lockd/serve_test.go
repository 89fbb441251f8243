package main

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/test/kit"
)

// A node serves, stops on a signal, and keeps its state across a restart.
func TestServe(t *testing.T) {
	t.Parallel()
	args := []string{"serve", "--node-id", "a", "--data-dir", t.TempDir(), "--listen", "127.0.0.1:0",
		"--advertise", "localhost:7600", "--bootstrap-expect", "1", "--bootstrap-wait=1ms", "--log-level", "error"}
	last := 0
	for range 2 {
		node, lines := lockd(t, args...)
		address := awaitLine(t, lines, "ready node=a listen=")
		out, err := exec.Command("lockd", "run", "--endpoints", address, "x", "--", "sh", "-c",
			"echo $LOCKD_TOKEN").CombinedOutput()
		token, _ := strconv.Atoi(strings.TrimSpace(string(out)))
		if err != nil || token <= last {
			t.Errorf("run: %v\n%s, after token %d", err, out, last)
		}
		last = token
		stopProgram(t, node, syscall.SIGTERM)
	}
}

// A healthy node logs no warnings between startup and shutdown by either signal. Every line names
// the node, and browsers can use its advertised host name and its external URL.
func TestServeLog(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	key := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(key, []byte("0123456789abcdef"), 0o600))
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		var log bytes.Buffer
		node, lines := lockdTo(t, &log, "serve", "--node-id", "a", "--data-dir", t.TempDir(), "--listen", "127.0.0.1:0",
			"--advertise", "a.example:7600", "--bootstrap-expect", "1",
			"--bootstrap-wait=1ms", "--cluster-key-file", key, "--insecure",
			"--external-url", "https://proxy.example")
		address := awaitLine(t, lines, "ready node=a listen=")
		for host, want := range map[string]int{
			"a.example": http.StatusOK, "proxy.example": http.StatusOK, "b.example": http.StatusMisdirectedRequest,
		} {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/v1/status", nil)
			require.NoError(t, err)
			r.Host, r.Close = host, true
			r.Header.Set("User-Agent", "Mozilla/5.0")
			answer, err := http.DefaultClient.Do(r)
			require.NoError(t, err)
			_ = answer.Body.Close()
			if answer.StatusCode != want {
				t.Errorf("as %s: %s", host, answer.Status)
			}
		}
		stopProgram(t, node, sig)
		text := log.String()
		if at := strings.Index(text, "the open file limit restricts"); at >= 0 { // depends on the environment
			begin, end := strings.LastIndex(text[:at], "\n")+1, at+strings.Index(text[at:], "\n")+1
			text = text[:begin] + text[end:]
		}
		if strings.Contains(text, "WARN") || strings.Contains(text, "ERROR") || !strings.Contains(text, "msg=started") ||
			!strings.Contains(text, "msg=stopped") || strings.Count(text, "\n") != strings.Count(text, " node=a") {
			t.Errorf("got %v:\n%s\nwant a start and a stop, no warning, and the node on every line", sig, text)
		}
	}
}

// TestServeRefusesAnotherID: a data directory belongs to one node.
func TestServeRefusesAnotherID(t *testing.T) {
	t.Parallel()
	args := []string{"serve", "--data-dir", t.TempDir(), "--listen", "127.0.0.1:0", "--bootstrap-expect", "1",
		"--bootstrap-wait=1ms",
		"--log-level", "error", "--node-id"}
	node, lines := lockd(t, append(args, "a")...)
	awaitLine(t, lines, "ready ")
	stopProgram(t, node, syscall.SIGTERM)
	out, err := exec.Command("lockd", append(args, "b")...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), `"a"`) && !strings.Contains(string(out), " a") {
		t.Errorf("as b: %v\n%s", err, out)
	}
}

// The nodes of a persisted cluster identify each other by address. dev rejects different addresses,
// because it would wait forever for a leader.
func TestDevRefusesOtherAddresses(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	args := []string{"dev", "--listen", "127.0.0.1:0", "--dir", t.TempDir(), "--log-level", "error"}
	dev, lines := lockd(t, args...)
	first, _, _ := strings.Cut(awaitLine(t, lines, "ready endpoints="), ",")
	stopProgram(t, dev, syscall.SIGINT)
	taken, err := net.Listen("tcp", first) // forces port 0 to pick another port
	require.NoError(t, err)
	defer taken.Close()
	var told bytes.Buffer
	again := exec.Command("lockd", args...)
	again.Stderr = &told
	_ = again.Run()
	if again.ProcessState.ExitCode() != cli.ExitUsage ||
		!strings.Contains(told.String(), "has the address "+first) {
		t.Errorf("exit code %d:\n%s", again.ProcessState.ExitCode(), &told)
	}
}

// A former Redis password works as an auth token.
func TestRedisPassword(t *testing.T) {
	t.Parallel()
	file, policy := filepath.Join(t.TempDir(), "password"), filepath.Join(t.TempDir(), "policy")
	require.NoError(t, os.WriteFile(file, []byte("tr0ub4dor\n"), 0o600))
	var printed strings.Builder
	require.Zero(t, execute([]string{"auth-token", file}, &printed, os.Stderr))
	require.NoError(t, os.WriteFile(policy, fmt.Appendf(nil,
		"identities: [{name: redis, auth-tokens: [%s], rules: [{prefix: '', rights: [acquire]}]}]\n",
		strings.Fields(printed.String())[1]), 0o600))
	node, lines := lockd(t, "serve", "--node-id", "a", "--data-dir", t.TempDir(), "--listen", "127.0.0.1:0",
		"--bootstrap-expect", "1", "--bootstrap-wait=1ms", "--policy", policy)
	client, err := net.Dial("tcp", awaitLine(t, lines, "ready node=a listen="))
	require.NoError(t, err)
	defer client.Close()
	answers := bufio.NewReader(client)
	for _, c := range []struct{ line, want string }{
		{"SET a 1 NX", "-NOAUTH"}, {"AUTH wrong", "-WRONGPASS"}, {"SET a 1 NX", "-NOAUTH"},
		{"AUTH tr0ub4dor", "+OK"}, {"SET a 1 NX", "+OK"},
	} {
		got, err := "-TRYAGAIN", error(nil) // after a pause, a node briefly rejects commands as too old
		for strings.HasPrefix(got, "-TRYAGAIN") {
			fmt.Fprintf(client, "%s\r\n", c.line)
			got, err = answers.ReadString('\n')
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %q, %v; want %s", c.line, got, err, c.want)
		}
	}
	stopProgram(t, node, syscall.SIGTERM)
}
