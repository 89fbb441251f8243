//go:build root

package system

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/volume"
)

// singleNode returns the arguments for a single-node cluster.
func singleNode(dir string, port int, more ...string) []string {
	return append([]string{"serve", "--node-id", "a", "--data-dir", dir, "--listen", fmt.Sprintf("127.0.0.1:%d", port),
		"--bootstrap-expect", "1", "--heartbeat-timeout", "200ms", "--log-level", "error"}, more...)
}

// segment is the first segment of a node's log.
const segment = "log/0000000000000001.log"

// stoppedNode returns the data directory of a node that served and was stopped.
func stoppedNode(t *testing.T, port int) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	p := start(t, exec.Command(binary, singleNode(dir, port)...))
	p.AwaitReady(t)
	p.Signal(syscall.SIGTERM)
	p.requireExit(t, 0)
	return dir
}

// checkUnchanged returns a function that checks that a directory's files have not changed.
func checkUnchanged(t *testing.T, dir string) func() {
	t.Helper()
	read := func() (text string) {
		for _, name := range []string{"identity.json", "raft.db", segment} {
			b, _ := os.ReadFile(filepath.Join(dir, name))
			text += fmt.Sprintf("%s %x\n", name, b)
		}
		return text
	}
	before := read()
	return func() {
		t.Helper()
		if read() != before {
			t.Error("the node changed a directory that it refused")
		}
	}
}

// fillLog makes a node write to its Raft log until it logs says. Maximum-size acquires keep the
// number of commands low.
func fillLog(t *testing.T, p *process, port int, says string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	client, err := lockapi.Open(ctx, fmt.Sprintf("lockd://127.0.0.1:%d", port), lockapi.Options{})
	require.NoError(t, err)
	// A node with a full disk does not respond.
	within := func(do func(context.Context)) {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		do(ctx)
	}
	for ctx.Err() == nil && !strings.Contains(p.Stderr.String(), says) {
		within(func(ctx context.Context) {
			if g, err := client.All(longNames("")...).Acquire(ctx); err == nil {
				_ = g.Release(ctx)
			}
		})
	}
	within(func(ctx context.Context) { _ = client.Close(ctx) })
}

// A node with an unusable directory, port or flag reports the cause and the remedy, and changes
// nothing.
func TestBadNodes(t *testing.T) {
	t.Parallel()
	for _, r := range badNodes(t) {
		t.Run(r.name, func(t *testing.T) { r.check(t) })
	}
}

func badNodes(t *testing.T) []refusal {
	port := porttest.Port(t)
	damage := func(file string, spoil func(b []byte) []byte) func(*testing.T) (string, string) {
		return func(t *testing.T) (string, string) {
			dir := stoppedNode(t, port)
			path := filepath.Join(dir, file)
			require.NoError(t, os.WriteFile(path, spoil([]byte(readFile(t, path))), 0o600))
			defer checkUnchanged(t, dir)()
			return command(singleNode(dir, port)...)(t)
		}
	}
	without := func(file string) func(*testing.T) (string, string) {
		return func(t *testing.T) (string, string) {
			dir := stoppedNode(t, port)
			require.NoError(t, os.RemoveAll(filepath.Join(dir, file)))
			return command(singleNode(dir, port)...)(t)
		}
	}
	occupied := func(t *testing.T) (string, string) {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		require.NoError(t, err)
		defer l.Close()
		return command(singleNode(filepath.Join(t.TempDir(), "data"), port)...)(t)
	}
	config := filepath.Join(t.TempDir(), "lockd.yaml")
	writeFile(t, config, "node-id: a\nlisten-on: 127.0.0.1:1\n")
	return []refusal{
		{"a truncated vote file", damage("vote", func(b []byte) []byte { return b[:4096+8] }), "exit 1", "keep a copy"},
		{"votes that are zeros", damage("vote", func(b []byte) []byte { return make([]byte, len(b)) }), "exit 1",
			"keep a copy"},
		{"a truncated log", damage(segment, func(b []byte) []byte { return b[:200] }), "exit 1", "keep a copy"},
		{"a log of zeros", damage(segment, func(b []byte) []byte { return make([]byte, len(b)) }), "exit 1", "keep a copy"},
		{"a log with a flipped bit", damage(segment, func(b []byte) []byte { b[100] ^= 4; return b }), "exit 1",
			"keep a copy"},
		{"an identity that was changed", damage("identity.json", func(b []byte) []byte {
			return []byte(strings.Replace(string(b), `"a"`, `"b"`, 1))
		}), "exit 1", "keep a copy"},
		{"an identity that is not JSON", damage("identity.json", func(b []byte) []byte { return b[:len(b)/2] }), "exit 1",
			"keep a copy"},
		{"an identity that is empty", damage("identity.json", func([]byte) []byte { return nil }), "exit 1", "keep a copy"},
		{"a directory without its votes", without("vote"), "exit 1", "restore it as it was"},
		{"a directory without its log", without("log"), "exit 1", "restore it as it was"},
		{"a log without segments", without(segment), "exit 1", "keep a copy"},
		{"a directory of another node", func(t *testing.T) (string, string) {
			dir := stoppedNode(t, port)
			defer checkUnchanged(t, dir)()
			return command(append(singleNode(dir, port), "--node-id", "b")...)(t)
		}, "exit 1", `start it as "a"`},
		{"a directory that is read-only", func(t *testing.T) (string, string) {
			dir := stoppedNode(t, port)
			kit.Run(t, "mount", "--bind", dir, dir)
			defer kit.Run(t, "umount", dir)
			kit.Run(t, "mount", "-o", "remount,ro,bind", dir)
			return command(singleNode(dir, port)...)(t)
		}, "exit 1", "read-only"},
		{"a disk that is full", func(t *testing.T) (string, string) {
			dir := volume.Tmpfs(t, 16<<10)
			return command(singleNode(filepath.Join(dir, "data"), port)...)(t)
		}, "exit 1", "free some space"},
		{"a disk that becomes full", func(t *testing.T) (string, string) {
			dir := volume.Tmpfs(t, 20<<20) // room for one log segment, but not two
			p := start(t, exec.Command(binary, singleNode(filepath.Join(dir, "data"), port, "--log-level", "warn")...))
			p.AwaitReady(t)
			fillLog(t, p, port, "until space is freed")
			defer p.Kill()
			return fmt.Sprintf("running: %v", p.Running()), p.Stderr.String()
		}, "running: true", "until space is freed"},
		{"a port in use", occupied, "exit 1", "on another port"},
		{"a directory in use", func(t *testing.T) (string, string) {
			dir := filepath.Join(t.TempDir(), "data")
			p := start(t, exec.Command(binary, singleNode(dir, port)...))
			p.AwaitReady(t)
			defer p.Kill()
			return command(singleNode(dir, porttest.Port(t))...)(t)
		}, "exit 1", "another process"},
		{"a directory with other files", func(t *testing.T) (string, string) {
			dir := t.TempDir()
			kit.Run(t, "touch", filepath.Join(dir, "notes"))
			return command(singleNode(dir, port)...)(t)
		}, "exit 1", `it contains "notes"`},
		{"an unknown key", command("serve", "--config", config), "exit 64", `unknown key "listen-on"`},
		{"an unknown flag", command("serve", "--listen-on", "x"), "exit 64", "unknown flag"},
	}
}
