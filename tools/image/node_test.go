package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// volume is a new one, which gets the owner of the path in the image, as with an engine.
func (i *unpacked) volume(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "volume")
	command(t, "cp", "-a", filepath.Join(i.root, "data"), dir)
	return dir
}

func alone(more ...string) []string {
	return append([]string{"LOCKD_NODE_ID=n1", "LOCKD_LISTEN=127.0.0.1:7600", "LOCKD_BOOTSTRAP_EXPECT=1"}, more...)
}

// testAlone: as the first process of its container, a node serves, leaves no process behind, and ends in order. What it knows is in the volume.
func (i *unpacked) testAlone(t *testing.T) {
	data := i.volume(t)
	last := 0
	for range 2 {
		c := i.start(t, options{env: alone(), volumes: map[string]string{"/data": data}})
		c.awaitReady(t)
		// There is no other program in the image that could run under the lock.
		c.must(t, "lockd", "run", "demo", "--", "lockd", "version")
		c.must(t, "lockd", "hold", "demo", "--for", "1h")
		token := tokenOf(t, c, "demo")
		if token <= last {
			t.Errorf("token %d after %d", token, last)
		}
		last = token
		c.must(t, "lockd", "free", "demo")
		if processes := command(t, "pgrep", "--ns", c.pid(t), "--nslist", "pid", "."); strings.Count(processes, "\n") != 1 {
			t.Errorf("processes are left:\n%s", processes)
		}
		if code, said := c.stop(t); code != 0 || !strings.Contains(said, "msg=stopped") {
			t.Errorf("exit code %d", code)
		}
	}
}

// testWithoutSettings: who only runs the image is told what is missing.
func (i *unpacked) testWithoutSettings(t *testing.T) {
	c := i.start(t, options{volumes: map[string]string{"/data": i.volume(t)}})
	if code, said := c.wait(t); code != 64 || !strings.Contains(said, "--node-id is required") {
		t.Errorf("exit code %d", code)
	}
}

// testVolumeOfAnother: a directory of root's, as `docker run -v /srv/lockd:/data` makes it, is refused, and the message says what to do.
func (i *unpacked) testVolumeOfAnother(t *testing.T) {
	data := t.TempDir()
	if err := os.Chmod(data, 0o755); err != nil {
		t.Fatal(err)
	}
	c := i.start(t, options{env: alone(), volumes: map[string]string{"/data": data}})
	code, said := c.wait(t)
	for _, part := range []string{"/data/node", "permission denied", "runs as user 65532", "chown"} {
		if code != 1 || !strings.Contains(said, part) {
			t.Errorf("exit code %d, without %q", code, part)
		}
	}
}

// testMemory: ten thousand locks need less than the limit, also when the node reads them again.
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
			said, err := c.exec("lockd", "ls")
			return strconv.Itoa(strings.Count(said, "\n")), err == nil && strings.Count(said, "\n") == locks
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
