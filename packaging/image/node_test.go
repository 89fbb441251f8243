package image

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// volume creates a volume. As with an engine, it inherits the owner of the path in the image.
func (i *unpacked) volume(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "volume")
	command(t, "cp", "-a", filepath.Join(i.root, "data"), dir)
	return dir
}

func alone(more ...string) []string {
	return append([]string{
		"LOCKD_NODE_ID=n1", "LOCKD_LISTEN=127.0.0.1:7600", "LOCKD_BOOTSTRAP_EXPECT=1", "LOCKD_BOOTSTRAP_WAIT=1ms",
	}, more...)
}

// testAlone checks that a node running as PID 1 serves, leaves no process behind, shuts down
// cleanly, and keeps its state in the volume.
func (i *unpacked) testAlone(t *testing.T) {
	data := i.volume(t)
	last := 0
	for range 2 {
		c := i.start(t, options{env: alone(), volumes: map[string]string{"/data": data}})
		c.awaitReady(t)
		// The image contains no other program to run under the lock.
		c.must(t, "lockd", "run", "demo", "--", "lockd", "version")
		c.must(t, "lockd", "hold", "demo", "--for", "1h")
		token := holderToken(t, c, "demo")
		if token <= last {
			t.Errorf("token %d after %d", token, last)
		}
		last = token
		c.must(t, "lockd", "free", "demo", "--force") // the container has nowhere to save the key
		if processes := command(t, "pgrep", "--ns", c.pid(t), "--nslist", "pid", "."); strings.Count(processes, "\n") != 1 {
			t.Errorf("processes are left:\n%s", processes)
		}
		if code, output := c.stop(t); code != 0 || !strings.Contains(output, "msg=stopped") {
			t.Errorf("exit code %d", code)
		}
	}
}

// testWithoutSettings checks that running the bare image reports what is missing.
func (i *unpacked) testWithoutSettings(t *testing.T) {
	c := i.start(t, options{volumes: map[string]string{"/data": i.volume(t)}})
	if code, output := c.wait(t); code != 64 || !strings.Contains(output, "--node-id is required") {
		t.Errorf("exit code %d", code)
	}
}

// testRootOwnedVolume checks that a root-owned directory, as `docker run -v /srv/lockd:/data`
// creates it, is rejected with a message that explains the fix.
func (i *unpacked) testRootOwnedVolume(t *testing.T) {
	data := t.TempDir()
	if err := os.Chmod(data, 0o755); err != nil {
		t.Fatal(err)
	}
	c := i.start(t, options{env: alone(), volumes: map[string]string{"/data": data}})
	code, output := c.wait(t)
	for _, part := range []string{"/data/node", "permission denied", "runs as user 65532", "chown"} {
		if code != 1 || !strings.Contains(output, part) {
			t.Errorf("exit code %d, without %q", code, part)
		}
	}
}

// testMemory checks that 10,000 locks fit within the limit, even when the node reloads them.
func (i *unpacked) testMemory(t *testing.T) {
	const locks = 10_000
	data := i.volume(t)
	for _, lock := range []bool{true, false} {
		c := i.start(t, options{env: alone(), volumes: map[string]string{"/data": data}})
		c.awaitReady(t)
		if lock {
			c.lock(t, locks)
		}
		await(t, "all locks are held", func() (string, bool) {
			output, err := c.exec("lockd", "ls")
			return strconv.Itoa(strings.Count(output, "\n")), err == nil && strings.Count(output, "\n") == locks
		})
		status, err := os.ReadFile("/proc/" + c.pid(t) + "/status")
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(status)) {
			if strings.HasPrefix(line, "VmHWM") || strings.HasPrefix(line, "VmData") {
				t.Log(strings.TrimSpace(line))
			}
		}
		if code, _ := c.stop(t); code != 0 {
			t.Errorf("exit code %d", code)
		}
	}
}
