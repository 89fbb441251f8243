package image

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// testHostSettings mounts /etc/lockd, as docs/operate/install.md sets it up for a package, into a
// container. Only the data directory needs to change, and the health check works with TLS.
func (i *unpacked) testHostSettings(t *testing.T) {
	networks, hosts := connect(t, []string{"n1"}) // at 10.0.0.1, as in lockd.yaml
	work := i.volume(t)
	issue := func(args ...string) {
		t.Helper()
		c := i.start(t, options{command: append([]string{"cert"}, args...), volumes: map[string]string{"/data": work}})
		if code, output := c.wait(t); code != 0 {
			t.Fatalf("got %d, %s; want 0", code, output)
		}
	}
	issue("ca", "--out", "ca")
	issue("node", "--ca", "ca", "--id", "n1", "--host", "10.0.0.1", "--out", "n1")
	issue("client", "--ca", "ca", "--name", "ops", "--out", "n1/ops")
	etc := filepath.Join(work, "n1")
	command(t, "cp", "../../packaging/lockd.yaml", etc)
	if err := os.WriteFile(filepath.Join(etc, "key"), []byte("0123456789abcdef"), 0o644); err != nil {
		t.Fatal(err)
	}
	c := i.start(t, options{
		network: networks["n1"],
		env:     []string{"LOCKD_DATA_DIR=/data/node", "LOCKD_JOIN=10.0.0.1:7600", "LOCKD_BOOTSTRAP_EXPECT=1"},
		volumes: map[string]string{"/data": i.volume(t), "/etc/lockd": etc, "/etc/hosts": hosts},
	})
	c.awaitReady(t)
	client := []string{"lockd", "ls", "--endpoints", "10.0.0.1:7600", "--ca", "/etc/lockd/ca.pem"}
	if output, err := c.exec(client...); err == nil {
		t.Errorf("a client without a certificate: %s", output)
	}
	c.must(t, append(client, "--cert", "/etc/lockd/ops/cert.pem", "--key", "/etc/lockd/ops/key.pem")...)
	if code, output := c.stop(t); code != 0 || strings.Contains(output, "level=ERROR") {
		t.Errorf("exit code %d", code)
	}
}
